// Command report reads the output of go test -json. It prints each package when it ends, the output
// of what fails, what is running while nothing else happens, and a summary.
package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

// silence is the longest time without a line.
const silence = 30 * time.Second

func main() {
	lines := make(chan string)
	go func() {
		defer close(lines)
		for in := bufio.NewReader(os.Stdin); ; {
			line, err := in.ReadString('\n')
			if lines <- line; err != nil {
				return
			}
		}
	}()
	r, start, tick := newReport(os.Stdout), time.Now(), time.Tick(silence)
	for {
		select {
		case <-tick:
			fmt.Printf("...  %s: %s\n", time.Since(start).Round(time.Second), r.progress())
		case line, open := <-lines:
			if !open {
				os.Exit(r.summarize())
			}
			r.add(line)
		}
	}
}

// test is a test, a subtest or, without a name, a package.
type test struct{ pkg, name string }

func (t test) String() string { return strings.TrimSpace(t.pkg + " " + t.name) }

type report struct {
	out     io.Writer
	output  map[test][]string // of those that have not ended
	running map[test]bool
	passed  int
	failed  []test
	skipped map[string][]string // names by reason
}

func newReport(out io.Writer) *report {
	return &report{out: out, output: map[test][]string{}, running: map[test]bool{}, skipped: map[string][]string{}}
}

func (r *report) add(line string) {
	var event struct {
		Action, Package, Test, Output string
		Elapsed                       float64
	}
	if json.Unmarshal([]byte(line), &event) != nil {
		fmt.Fprint(r.out, line)
		return
	}
	t := test{strings.TrimPrefix(event.Package, "unbounded-cloud.io/hostformat/"), event.Test}
	switch event.Action {
	case "build-output":
		fmt.Fprint(r.out, event.Output)
	case "output":
		if !strings.HasPrefix(event.Output, "=== ") {
			r.output[t] = append(r.output[t], event.Output)
		}
	case "run", "cont":
		r.running[t] = true
	case "pause":
		delete(r.running, t)
	case "pass", "fail", "skip":
		if t.name == "" {
			r.endPackage(t, event.Action, event.Elapsed)
		} else {
			r.endTest(t, event.Action)
		}
	}
}

// logLine matches a message of a test. The last one says why it was skipped.
var logLine = regexp.MustCompile(`^\s+\S+\.go:\d+: (.+)`)

func (r *report) endTest(t test, result string) {
	switch result {
	case "pass":
		r.passed++
	case "fail":
		r.failed = append(r.failed, t)
		fmt.Fprint(r.out, strings.Join(r.output[t], ""))
	case "skip":
		reason := "no reason given"
		for _, line := range r.output[t] {
			if match := logLine.FindStringSubmatch(line); match != nil {
				reason = match[1]
			}
		}
		r.skipped[reason] = append(r.skipped[reason], t.name)
	}
	delete(r.output, t)
	delete(r.running, t)
}

func (r *report) endPackage(p test, result string, seconds float64) {
	switch result {
	case "pass":
		fmt.Fprintf(r.out, "ok   %s (%.0fs)\n", p, seconds)
	case "fail":
		// After a crash or a timeout, tests have no result, and one of them has the stack trace.
		for t := range r.output {
			if t.pkg == p.pkg && t != p {
				r.endTest(t, "fail")
			}
		}
		fmt.Fprint(r.out, strings.Join(r.output[p], ""))
		if !slices.ContainsFunc(r.failed, func(t test) bool { return t.pkg == p.pkg }) {
			r.failed = append(r.failed, p)
		}
	}
	maps.DeleteFunc(r.running, func(t test, _ bool) bool { return t.pkg == p.pkg })
}

func (r *report) progress() string {
	var names []string
	for t := range r.running {
		if !strings.Contains(t.name, "/") {
			names = append(names, t.name)
		}
	}
	return fmt.Sprintf("%d passed, %d failed; now %s", r.passed, len(r.failed), cmp.Or(some(names), "compiling or starting"))
}

// summarize prints the summary, and returns the exit code.
func (r *report) summarize() int {
	fmt.Fprintln(r.out)
	skipped := 0
	for _, reason := range slices.Sorted(maps.Keys(r.skipped)) {
		skipped += len(r.skipped[reason])
		fmt.Fprintf(r.out, "skipped: %s\n    %s\n", reason, some(r.skipped[reason]))
	}
	for _, t := range r.failed {
		fmt.Fprintln(r.out, "failed:", t)
	}
	fmt.Fprintf(r.out, "%d passed, %d failed, %d skipped\n", r.passed, len(r.failed), skipped)
	return min(len(r.failed), 1)
}

// some lists the first names.
func some(names []string) string {
	const most = 4
	slices.Sort(names)
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
