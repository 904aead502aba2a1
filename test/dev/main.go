// Command dev runs a local control plane with webhook and controllers until it is
// interrupted, and writes a kubeconfig for it. See make dev.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"unbounded-cloud.io/hostformat/test/local"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	options := local.Options{Controllers: "*", Simulated: "lost=never-returns", Log: os.Stderr}
	flag.StringVar(&options.CRDs, "crds", "", "folder of CRDs to install; empty for those of this project, with sample Machines")
	flag.BoolVar(&options.RequireFormat, "require-format", false, "deny every image without a declared format")
	dir := flag.String("dir", ".dev", "folder to write the kubeconfig to")
	flag.Parse()
	if err := run(ctx, options, *dir); err != nil {
		fmt.Fprintln(os.Stderr, "dev:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, options local.Options, dir string) (err error) {
	cluster, err := local.Start(ctx, options)
	if err != nil {
		if ctx.Err() != nil {
			return nil // interrupted while starting
		}
		return err
	}
	defer func() {
		fmt.Fprintln(os.Stderr, "dev: stopping")
		if stopErr := cluster.Stop(); err == nil {
			err = stopErr
		}
	}()

	next := ""
	if options.CRDs == "" { // the controller may not run over other CRDs
		if err := addSamples(ctx, cluster); err != nil && ctx.Err() == nil {
			return err
		}
		if err := collectGarbage(ctx, cluster.Config); err != nil {
			return err
		}
		next = suggestions
	}
	content, err := os.ReadFile(cluster.Kubeconfig)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	kubeconfig, err := filepath.Abs(filepath.Join(dir, "kubeconfig"))
	if err != nil {
		return err
	}
	if err := os.WriteFile(kubeconfig, content, 0o600); err != nil {
		return err
	}
	defer os.Remove(kubeconfig)
	fmt.Printf("ready: export KUBECONFIG=%s\n", kubeconfig)
	fmt.Printf("\nIn another terminal, run that, and this for kubectl and the plugin:\n\n  export PATH=\"%s:%s:$PATH\"\n%s\n",
		filepath.Dir(cluster.Program("kubectl-hostformat")), filepath.Dir(cluster.Command(ctx).Path), next)

	select {
	case <-ctx.Done():
		return nil
	case <-cluster.Done():
		return fmt.Errorf("the webhook ended; its last lines above say why")
	}
}
