package simulated

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Options describe how slow the provider is, and which faults it has.
type Options struct {
	// Delay is how long a call takes before it acts.
	Delay time.Duration
	// Duration is how long an installation takes.
	Duration time.Duration
	// Fail is how many calls with each key fail before one acts.
	Fail int
	// LoseAnswer makes the first call with each key act, and return an error.
	LoseAnswer bool
	// BrokenImage is an image whose installation fails.
	BrokenImage string
	// LostImage is an image that is installed, and whose Node does not come back.
	LostImage string
}

// ParseOptions reads a comma-separated list of delay=DURATION, duration=DURATION, fail=N,
// lose-answer, broken=IMAGE and lost=IMAGE.
func ParseOptions(text string) (o Options, err error) {
	for part := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(part, "=")
		switch name {
		case "", "forget-keys", "dir": // the first release had these two
		case "delay":
			o.Delay, err = time.ParseDuration(value)
		case "duration":
			o.Duration, err = time.ParseDuration(value)
		case "fail":
			o.Fail, err = strconv.Atoi(value)
		case "lose-answer":
			o.LoseAnswer = true
		case "broken":
			o.BrokenImage = value
		case "lost":
			o.LostImage = value
		default:
			return o, fmt.Errorf("unknown option %q: must be delay, duration, fail, lose-answer, broken or lost", name)
		}
		if err != nil {
			return o, fmt.Errorf("%s: %w", name, err)
		}
	}
	return o, nil
}
