package plugin

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"

	"unbounded-cloud.io/hostformat/api/v1alpha3"
	"unbounded-cloud.io/hostformat/internal/resolve"
)

// screen shows the progress of an operation. On a terminal, a host gets a line when it has ended
// or is held up, and the line below them changes. Elsewhere, each step gets a line.
type screen struct {
	out     io.Writer
	live    bool              // it has a line that changes
	said    map[string]string // the last state of each subject
	printed time.Time
}

const (
	// heartbeat is the longest silence in a log. Some CI systems end jobs that print nothing.
	heartbeat = 30 * time.Second
	// moment is how long a host may wait before a terminal keeps the reason.
	moment = 3 * time.Second
)

func newScreen(out io.Writer) *screen {
	return &screen{out, widthOf(out) > 0, map[string]string{}, time.Now()}
}

// say prints a text that stays when the state of a subject has changed, and commands below it. An
// empty text prints nothing.
func (s *screen) say(subject, state, text string, commands ...string) {
	if s.said[subject] != state && text != "" {
		s.now("")
		printLine(s.out, "%s", text)
		for _, command := range commands {
			fmt.Fprintln(s.out, "  "+command)
		}
		s.printed = time.Now()
	}
	s.said[subject] = state
}

// now replaces the line that changes. A log gets it when nothing else has been printed for a while.
func (s *screen) now(text string) {
	if room := widthOf(s.out) - 1; s.live && room > 0 {
		fmt.Fprintf(s.out, "\r%-*.*s\r", room, room, flat(text))
	} else if text != "" && time.Since(s.printed) >= heartbeat {
		printLine(s.out, "%s", text)
		s.printed = time.Now()
	}
}

// show shows how far an operation is.
func (s *screen) show(v view) {
	var waiting, working []string
	for _, op := range v.hosts {
		waits, stage, machine := obstacle(&op), targetOf(&op).Stage, op.Spec.MachineRef
		text := progress(&op, waits)
		// A rollout counts the hosts that wait for their turn, and those that were up to date in the plan.
		if text == "" || v.isRollout() && beforeItsTurn(&op) && op.Status.Phase != v1alpha3.OperationFailed {
			continue
		}
		if finished(&op) || !s.live || waits.Reason != "" && time.Since(waits.LastTransitionTime.Time) > moment {
			s.say(op.Name, fmt.Sprint(op.Status.Phase, stage, waits.Reason, suspended(&op)), machine+": "+text, helpFor(&op)...)
		}
		switch {
		case finished(&op):
		case waits.Reason != "":
			waiting = append(waiting, waits.Reason+": "+machine+";")
		default:
			working = append(working, stage+": "+machine+";")
		}
	}
	total := elapsed(v.op)
	if v.isRollout() {
		switch waits := obstacle(v.op); {
		case finished(v.op):
			s.say(v.op.Name, "finished", v.op.Status.Message)
		case suspended(v.op):
			s.say(v.op.Name, "held", v.op.Name+" is suspended, and starts no host until it is resumed", helpFor(v.op)...)
			waiting = append(waiting, "Suspended;")
		default:
			s.say(v.op.Name, waits.Reason, waits.Message)
		}
		if summary := v.op.Status.Summary; summary != nil {
			total = fmt.Sprintf("%d of %d replaced in %s", summary.Complete, summary.Total, total)
		}
	}
	// The reasons come first, since a narrow terminal cuts the line.
	s.now(strings.TrimSuffix(strings.Join(slices.Concat(waiting, []string{total + ";"}, working), " "), ";"))
}

// leave says how an operation is left that has not ended.
func (s *screen) leave(v view) {
	s.now("")
	state, change := "goes on", "Suspend it:  kubectl hostformat suspend"
	if suspended(v.op) {
		state, change = "stays suspended", "Resume it:   kubectl hostformat resume"
	}
	fmt.Fprintf(s.out, `%[1]s %[2]s.
Follow it:   kubectl hostformat status %[1]s
%[3]s %[1]s
Abort it:    kubectl hostformat abort %[1]s
`, v.op.Name, state, change)
}

// helpFor returns the command that ends the wait of an operation, if there is one.
func helpFor(op *v1alpha3.MachineOperation) []string {
	switch {
	case suspended(op):
		return []string{"To continue: kubectl hostformat resume " + op.Name}
	case obstacle(op).Reason == string(resolve.NodeNotReady):
		return []string{"To give it up: kubectl hostformat abort " + op.Name}
	}
	return nil
}

// progress says how far a host is; nothing if it is about to start.
func progress(op *v1alpha3.MachineOperation, waits metav1.Condition) string {
	switch {
	case skipped(op):
		return op.Status.Message
	case op.Status.Phase == v1alpha3.OperationComplete:
		return "replaced in " + elapsed(op)
	case op.Status.Phase == v1alpha3.OperationFailed:
		return "failed: " + op.Status.Message
	case suspended(op) && targetOf(op).Attempts == 0:
		return "its operation is suspended"
	case waits.Reason == "" && op.Status.StartedAt == nil:
		return ""
	}
	return cmp.Or(waits.Message, op.Status.Message)
}

// elapsed returns how long an operation has taken so far.
func elapsed(op *v1alpha3.MachineOperation) string {
	if op.Status.StartedAt == nil {
		return "0s"
	}
	end := time.Now()
	if op.Status.CompletedAt != nil {
		end = op.Status.CompletedAt.Time
	}
	return duration.HumanDuration(end.Sub(op.Status.StartedAt.Time))
}
