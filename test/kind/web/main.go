// Command web is the workload on the kind cluster. Without arguments, it answers requests. With
// the names of Services, it sends ten requests a second to each, and prints a line for each request.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if services := os.Args[1:]; len(services) > 0 {
		request(ctx, services)
		return
	}
	go func() {
		log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})))
	}()
	<-ctx.Done()
	<-time.After(3 * time.Second) // kube-proxy sends requests until it learns that the pod ends
}

// request ends after an hour, in case somebody forgets the cluster.
func request(ctx context.Context, services []string) {
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()
	client := http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
		for _, service := range services {
			go func() {
				response, err := client.Get("http://" + os.Getenv(strings.ToUpper(service)+"_SERVICE_HOST"))
				if err != nil {
					fmt.Println(service, "lost", err)
					return
				}
				response.Body.Close()
				fmt.Println(service, "answered")
			}()
		}
	}
}
