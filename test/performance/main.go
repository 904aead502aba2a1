// Command performance measures what hostformat costs, side by side in one run: next to no
// admission, and next to a webhook that does nothing. make bench runs it.
//
// All variants are installed in one API server, each for the objects with its own label, and
// take turns in random order. So whatever disturbs the machine disturbs all of them. Compare
// ratios, not times.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// The variants.
const (
	none       = "none"       // no admission
	idle       = "idle"       // a webhook of controller-runtime that allows everything, called for every write
	every      = "every"      // hostformat, called for every write
	hostformat = "hostformat" // hostformat as it ships
	required   = "required"   // hostformat with the conditions of requireFormat
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "idle" {
		exitOn(serveIdle(os.Args[2], os.Args[3]))
		return
	}
	rounds := flag.Int("rounds", 300, "how often each write is measured")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	exitOn(run(ctx, *rounds))
}

func exitOn(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "performance:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, rounds int) (err error) {
	t, err := newTestbed(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.stop()) }()

	var missed bool
	compare := func(what string, measured, goal float64, good bool) {
		verdict := "met"
		if !good {
			verdict, missed = "missed", true
		}
		fmt.Printf("%-72s %6.2f  goal %5.2f  %s\n", what, measured, goal, verdict)
	}
	taken, err := t.writes(ctx, rounds)
	if err != nil {
		return err
	}
	for _, write := range []string{"create", "label", "image"} {
		cost := ratio(taken[write+hostformat], taken[write+none])
		compare("clean "+write+", compared with no admission", cost, 1.06, cost <= 1.06)
		cost = ratio(taken[write+required], taken[write+none])
		compare("clean "+write+" with requireFormat, compared with no admission", cost, 1.06, cost <= 1.06)
	}
	for _, write := range []string{"create", "label", "image"} {
		cost := ratio(taken[write+every], taken[write+idle])
		compare("clean "+write+" that is sent, compared with an idle webhook", cost, 1.10, cost <= 1.10)
	}
	perSecond, err := t.clients(ctx, max(2, rounds/30))
	if err != nil {
		return err
	}
	speed := ratio(perSecond[every], perSecond[idle])
	compare(fmt.Sprintf("creates per second by %d clients that are sent, compared with an idle webhook", clients), speed, 0.9, speed >= 0.9)
	peak, limit, err := t.largeObjects(ctx)
	if err != nil {
		return err
	}
	compare(fmt.Sprintf("peak memory in MiB while %d clients edit objects of 1.4 MB", clients), peak, limit, peak < limit)
	if missed {
		return errors.New("a goal was missed")
	}
	return nil
}

const clients = 64

// turns calls a function for each variant, in random order.
func turns(do func(variant string) error, variants ...string) error {
	rand.Shuffle(len(variants), func(i, j int) { variants[i], variants[j] = variants[j], variants[i] })
	for _, variant := range variants {
		if err := do(variant); err != nil {
			return fmt.Errorf("%s: %w", variant, err)
		}
	}
	return nil
}

// writes measures single writes to Machines, in seconds, by write and variant.
func (t *testbed) writes(ctx context.Context, rounds int) (map[string][]float64, error) {
	taken := map[string][]float64{}
	for round := -10; round < rounds; round++ { // the first ones warm up
		err := turns(func(variant string) error {
			name := fmt.Sprintf("%s-%d", variant, round+10)
			timed := func(write string, do func() error) error {
				start := time.Now()
				err := do()
				if round >= 0 {
					taken[write+variant] = append(taken[write+variant], time.Since(start).Seconds())
				}
				return err
			}
			return errors.Join(
				timed("create", func() error { return t.create(ctx, variant, name) }),
				timed("label", func() error { return t.patch(ctx, name, `{"metadata":{"labels":{"a":"b"}}}`) }),
				timed("image", func() error { return t.patch(ctx, name, `{"spec":{"host":{"image":"img-b"}}}`) }),
			)
		}, none, idle, every, hostformat, required)
		if err != nil {
			return nil, err
		}
	}
	return taken, nil
}

// clients measures how many Machines many clients create in a second.
func (t *testbed) clients(ctx context.Context, rounds int) (map[string][]float64, error) {
	const creates = 640
	perSecond := map[string][]float64{}
	for round := range rounds {
		err := turns(func(variant string) error {
			start := time.Now()
			err := together(creates, func(i int) error { return t.create(ctx, variant, fmt.Sprintf("clients-%s-%d-%d", variant, round, i)) })
			perSecond[variant] = append(perSecond[variant], creates/time.Since(start).Seconds())
			return err
		}, idle, every)
		if err != nil {
			return nil, err
		}
	}
	return perSecond, nil
}

// largeObjects returns the most memory that the webhook has used after many clients have
// edited large objects at once, and the limit of its container, in MiB.
func (t *testbed) largeObjects(ctx context.Context) (peak, limit float64, err error) {
	body := fmt.Appendf(nil, `{"apiVersion":"unbounded-cloud.io/v1alpha3","kind":"MachineOperation","metadata":{"name":"large","labels":{"bench":%q}},
		"spec":{"operationKind":"HostReboot","machineRef":"a","parameters":{"a":%q}}}`, every, strings.Repeat("x", 1_400_000))
	if err := do(ctx, t.client.Post().Resource("machineoperations"), body); err != nil {
		return 0, 0, err
	}
	err = together(clients, func(i int) error {
		return do(ctx, t.client.Patch(types.MergePatchType).Resource("machineoperations").Name("large").Param("dryRun", "All"),
			fmt.Appendf(nil, `{"metadata":{"labels":{"a":"%d"}}}`, i))
	})
	if err != nil {
		return 0, 0, err
	}
	return t.memory()
}

// together does something n times, by many clients at once.
func together(n int, do func(i int) error) error {
	work, errs := make(chan int), make(chan error, n)
	var all sync.WaitGroup
	for range clients {
		all.Go(func() {
			for i := range work {
				errs <- do(i)
			}
		})
	}
	for i := range n {
		work <- i
	}
	close(work)
	all.Wait()
	close(errs)
	for err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// ratio returns the median of the ratios in each round. Most of what disturbs the machine disturbs
// all variants in a round.
func ratio(measured, base []float64) float64 {
	ratios := make([]float64, len(measured))
	for i := range measured {
		ratios[i] = measured[i] / base[i]
	}
	slices.Sort(ratios)
	return ratios[len(ratios)/2]
}
