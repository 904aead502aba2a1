package providertest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"unbounded-cloud.io/hostformat/provider"
)

// site is where one host is managed. It outlives the clients.
type site struct {
	mu             sync.Mutex
	jobs           map[string]*job // by key
	latest         *job
	installs       int
	held, disabled bool

	queue []provider.Replacement // of a provider that starts requests later
}

type job struct {
	fence        int64
	done, failed bool
}

func newSite() *site { return &site{jobs: map[string]*job{}} }

// set sets a field of s until the returned function is called.
func (s *site) set(field *bool) func() {
	s.mu.Lock()
	defer s.mu.Unlock()
	*field = true
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		*field = false
	}
}

// install starts an installation, whatever happened before.
func (s *site) install(r provider.Replacement) {
	s.installs++
	s.latest = &job{fence: r.Fence, failed: r.Image == "broken"}
	s.jobs[r.Key] = s.latest
}

// running reports whether a job has not finished.
func (s *site) running(j *job) bool {
	j.done = j.done || !s.held
	return !j.done
}

// judge returns why a request is refused.
func (s *site) judge(r provider.Replacement) error {
	switch {
	case r.ProviderID != "bay-1":
		return provider.Permanent(fmt.Errorf("%q must be written bay-1", r.ProviderID))
	case r.Image == "unknown":
		return provider.Permanent(errors.New("the image is not known"))
	case s.jobs[r.Key] != nil:
		return nil
	case s.latest != nil && r.Fence <= s.latest.fence:
		return provider.Permanent(errors.New("a later operation has replaced the host"))
	case s.latest != nil && s.running(s.latest):
		return errors.New("the host is being installed")
	case s.disabled:
		return provider.Refused(errors.New("the host is switched off"))
	}
	return nil
}

// client keeps the contract. The tests break one function at a time.
type client struct {
	*site
	judge   func(provider.Replacement) error // for Check and Replace
	check   func(provider.Replacement) error
	replace func(context.Context, provider.Replacement) (string, error)
	poll    func(string) (provider.Progress, error)
	begin   func(context.Context) error // each call
}

func newClient(s *site) *client {
	c := &client{site: s, judge: s.judge, begin: context.Context.Err}
	c.check = func(r provider.Replacement) error { return c.judge(r) }
	c.replace = func(_ context.Context, r provider.Replacement) (string, error) {
		err := c.judge(r)
		if err == nil && c.jobs[r.Key] == nil {
			c.install(r)
		}
		return r.Key, err
	}
	c.poll = func(id string) (provider.Progress, error) {
		switch j := c.jobs[id]; {
		case j == nil:
			return provider.Progress{}, provider.Permanent(fmt.Errorf("no installation %q is known", id))
		case j.failed:
			return provider.Progress{State: provider.Failed, Message: "the host has not booted"}, nil
		case c.running(j):
			return provider.Progress{State: provider.Running, Message: "the host is being installed"}, nil
		}
		return provider.Progress{State: provider.Succeeded}, nil
	}
	return c
}

func (c *client) Check(ctx context.Context, r provider.Replacement) error {
	if err := c.begin(ctx); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.check(r)
}

func (c *client) Replace(ctx context.Context, r provider.Replacement) (string, error) {
	if err := c.begin(ctx); err != nil {
		return "", err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.replace(ctx, r)
}

func (c *client) Poll(ctx context.Context, id string) (provider.Progress, error) {
	if err := c.begin(ctx); err != nil {
		return provider.Progress{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.poll(id)
}

// configure returns a complete configuration.
func configure(s *site, breaks func(*client)) Config {
	return Config{
		Open: func() provider.Provider {
			c := newClient(s)
			breaks(c)
			return c
		},
		Installations: func() int {
			s.mu.Lock()
			defer s.mu.Unlock()
			return s.installs
		},
		System: func() string {
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.running(s.latest) { // the old system runs until the end
				return fmt.Sprint(s.installs - 1)
			}
			return fmt.Sprint(s.installs)
		},
		Hold:       func() func() { return s.set(&s.held) },
		Disable:    func() func() { return s.set(&s.disabled) },
		ProviderID: "bay-1", OtherSpellings: []string{"BAY-1", "bay-1/"}, UnknownImage: "unknown", BrokenImage: "broken",
	}
}

func TestContractIsKept(t *testing.T) {
	Run(t, configure(newSite(), func(*client) {}))
}

func TestContractIsKeptWithTakeover(t *testing.T) {
	Run(t, configure(newSite(), func(c *client) {
		right := c.replace
		c.replace = func(ctx context.Context, r provider.Replacement) (string, error) {
			if c.latest != nil && r.Fence > c.latest.fence && c.running(c.latest) {
				c.latest.done, c.latest.failed = true, true
			}
			return right(ctx, r)
		}
	}))
}

// A provider can hold a lock while it uses the context.
func TestContractIsKeptWithLocks(t *testing.T) {
	config := configure(newSite(), func(c *client) {
		right := c.replace
		c.replace = func(ctx context.Context, r provider.Replacement) (string, error) {
			if err := ctx.Err(); err != nil {
				return "", err
			}
			return right(ctx, r)
		}
	})
	config.Timeout = 5 * time.Second // the tests wait for a part of it
	Run(t, config)
}

// Each guarantee in the documentation of package provider is a clause.
func TestContractIsComplete(t *testing.T) {
	text, err := os.ReadFile("../provider.go")
	require.NoError(t, err)
	var guarantees, clauses []string
	for line := range strings.Lines(string(text)) {
		if item, ok := strings.CutPrefix(line, "//   - "); ok {
			name, _, _ := strings.Cut(item, ".")
			guarantees = append(guarantees, strings.ToLower(name))
		}
	}
	for _, clause := range contract {
		clauses = append(clauses, clause.name)
	}
	require.NotEmpty(t, guarantees)
	require.Subset(t, clauses, guarantees)
}

// timesOut matches the failures that are only noticed after Config.Timeout.
var timesOut = regexp.MustCompile("did not return|returns only when|has not failed within")

// Each provider breaks one clause, which is the first that fails, with words that say so.
func TestContractIsBroken(t *testing.T) {
	const (
		unknown    = "unknown identifiers are permanent errors"
		key        = "one key, one installation"
		concurrent = "one key, one installation, in concurrent calls"
		record     = "the record comes first"
		past       = "a fence against the past"
		paused     = "a fence against the past, in a paused call"
		spelling   = "one host, one spelling"
		later      = "no later start"
		early      = "refusals come early"
		image      = "unknown images are refused for good"
		short      = "short calls"
		running    = "progress while the host is installed"
		busy       = "a host that is being installed is refused or taken over"
		down       = "down first"
		end        = "no installation without an end"
	)
	type (
		ctx         = context.Context
		replacement = provider.Replacement
		result      = provider.Progress
	)
	covered := map[string]bool{}
	for name, test := range map[string]struct {
		clause string
		breaks func(*client)
		words  string
	}{
		"reports progress of an unknown identifier": {unknown, func(c *client) {
			c.poll = func(string) (result, error) { return result{State: provider.Running}, nil }
		}, `Poll reports "Running" for an identifier that it does not know`},
		"repeats an unknown identifier": {unknown, func(c *client) {
			c.poll = func(string) (result, error) { return result{}, errors.New("404") }
		}, "Poll returns an error that is not permanent"},

		"ignores its context": {short, func(c *client) {
			c.begin = func(ctx) error { return nil }
		}, "Check ignores its context: the context was done, and the call succeeded"},
		"hangs, whatever its context says": {short, func(c *client) {
			c.begin = func(ctx ctx) error {
				if ctx.Err() != nil {
					select {}
				}
				return nil
			}
		}, "Check ignores its context: the context was done, and the call did not return"},
		"calls a canceled call permanent": {short, func(c *client) {
			c.begin = func(ctx ctx) error {
				if ctx.Err() != nil {
					return provider.Permanent(ctx.Err())
				}
				return nil
			}
		}, "Check calls a passing error permanent"},

		"forgets its keys in a new process": {key, func(c *client) {
			own := map[string]bool{}
			c.replace = func(_ ctx, r replacement) (string, error) {
				if !own[r.Key] {
					own[r.Key] = true
					c.install(r)
				}
				return r.Key, nil
			}
		}, "the host was installed 3 times instead of 1, after new clients repeated the same call"},
		"returns another identifier for the same key": {key, func(c *client) {
			right, poll := c.replace, c.poll
			c.replace = func(ctx ctx, r replacement) (string, error) {
				id, err := right(ctx, r)
				return id + " " + rand.Text(), err
			}
			c.poll = func(id string) (result, error) { return poll(strings.Fields(id)[0]) }
		}, "for one key"},
		"returns the same identifier for two keys": {concurrent, func(c *client) {
			right := c.replace
			c.replace = func(ctx ctx, r replacement) (string, error) {
				_, err := right(ctx, r)
				c.jobs[r.ProviderID] = c.latest
				return r.ProviderID, err
			}
		}, `Replace returns the identifier "bay-1" for two keys`},
		"reads the known keys only when it starts": {concurrent, func(c *client) {
			known := maps.Clone(c.jobs)
			c.replace = func(_ ctx, r replacement) (string, error) {
				if known[r.Key] == nil {
					c.install(r)
				}
				return r.Key, nil
			}
		}, "the host was installed 4 times instead of 1, for concurrent calls with one key"},

		"returns another identifier to a concurrent call": {concurrent, func(c *client) {
			known, right, poll := maps.Clone(c.jobs), c.replace, c.poll
			c.replace = func(ctx ctx, r replacement) (string, error) {
				late := known[r.Key] == nil && c.jobs[r.Key] != nil
				id, err := right(ctx, r)
				if late {
					id += " late"
				}
				return id, err
			}
			c.poll = func(id string) (result, error) { return poll(strings.Fields(id)[0]) }
		}, "for one key"},

		"acts before it records": {record, func(c *client) {
			c.replace = func(ctx ctx, r replacement) (string, error) {
				if c.jobs[r.Key] == nil {
					c.install(r)
					if ctx.Err() != nil { // for example in the request that stores the key
						delete(c.jobs, r.Key)
						return "", ctx.Err()
					}
				}
				return r.Key, nil
			}
		}, "because the provider acts before it records"},
		"records, and does not act after a crash": {record, func(c *client) {
			c.replace = func(ctx ctx, r replacement) (string, error) {
				if c.jobs[r.Key] == nil {
					c.jobs[r.Key] = &job{}
					if ctx.Err() != nil {
						return "", ctx.Err()
					}
					c.install(r)
				}
				return r.Key, nil
			}
		}, "the host was installed 0 times instead of 1"},

		"accepts a lower fence": {past, func(c *client) {
			right := c.judge
			c.judge = func(r replacement) error {
				if c.latest != nil && r.Fence < c.latest.fence {
					return nil
				}
				return right(r)
			}
		}, "a lower fence ("},
		"accepts the same fence again": {past, func(c *client) {
			right := c.judge
			c.judge = func(r replacement) error {
				if c.latest != nil && r.Fence == c.latest.fence {
					return nil
				}
				return right(r)
			}
		}, "the same fence with another key ("},
		"repeats a call with a lower fence": {past, func(c *client) {
			right := c.judge
			c.judge = func(r replacement) error {
				if err := right(r); err != nil {
					return errors.New(err.Error())
				}
				return nil
			}
		}, "is refused with an error that is not permanent"},
		"does not check the host": {past, func(c *client) {
			c.check = func(replacement) error { return nil }
		}, "Check accepts what Replace refuses"},

		"compares the fence before it installs": {paused, func(c *client) {
			c.replace = func(ctx ctx, r replacement) (string, error) {
				if err := c.judge(r); err != nil {
					return "", err
				}
				c.mu.Unlock()
				err := ctx.Err() // in the request that installs the host
				c.mu.Lock()
				if err == nil && c.jobs[r.Key] == nil {
					c.install(r)
				}
				return r.Key, err
			}
		}, "a paused call installed its old image"},

		"accepts two spellings": {spelling, func(c *client) {
			right := c.judge
			c.judge = func(r replacement) error {
				r.ProviderID = strings.TrimSuffix(r.ProviderID, "/")
				return right(r)
			}
		}, `one host, one spelling: "bay-1/" names the host "bay-1", and has to be refused`},
		"does not say what the right spelling is": {spelling, func(c *client) {
			right := c.judge
			c.judge = func(r replacement) error {
				if err := right(r); err != nil {
					return provider.Permanent(fmt.Errorf("%q is refused", r.ProviderID))
				}
				return nil
			}
		}, `does not contain the right one, "bay-1"`},

		"accepts a disabled host": {later, func(c *client) {
			right := c.judge
			c.judge = func(r replacement) error {
				if c.disabled {
					return nil
				}
				return right(r)
			}
		}, "a host that cannot be installed now has to be refused: Replace accepts it"},
		"installs a disabled host later": {later, func(c *client) {
			right := c.replace
			c.replace = func(ctx ctx, r replacement) (string, error) {
				if c.disabled {
					c.queue = append(c.queue, r)
				} else {
					for _, r := range c.queue {
						c.install(r)
					}
					c.queue = nil
				}
				return right(ctx, r)
			}
		}, "the installation must not start later"},

		"stores the key of a request for a disabled host": {later, func(c *client) {
			right := c.replace
			c.replace = func(ctx ctx, r replacement) (string, error) {
				id, err := right(ctx, r)
				if c.disabled {
					c.jobs[r.Key] = &job{}
				}
				return id, err
			}
		}, "the host was installed 1 times instead of 2"},
		"stores the fence of a request for a disabled host": {later, func(c *client) {
			right := c.replace
			c.replace = func(ctx ctx, r replacement) (string, error) {
				id, err := right(ctx, r)
				if c.disabled {
					c.latest = &job{fence: r.Fence}
				}
				return id, err
			}
		}, "a later operation has replaced the host"},

		"needs user data to check the host": {early, func(c *client) {
			right := c.check
			c.check = func(r replacement) error {
				if len(r.UserData) == 0 {
					return provider.Permanent(errors.New("the user data is empty"))
				}
				return right(r)
			}
		}, "Check refuses a host that can be replaced"},
		"installs the host to check it": {early, func(c *client) {
			right := c.check
			c.check = func(r replacement) error {
				err := right(r)
				if err == nil && c.jobs[r.Key] == nil {
					c.installs++
				}
				return err
			}
		}, "the host was installed 3 times instead of 1"},
		"stores the key of a check": {early, func(c *client) {
			right := c.check
			c.check = func(r replacement) error {
				err := right(r)
				if err == nil {
					c.jobs[r.Key] = &job{}
				}
				return err
			}
		}, "the host was installed 0 times instead of 1"},
		"stores the fence of a check": {early, func(c *client) {
			right := c.check
			c.check = func(r replacement) error {
				err := right(r)
				if err == nil {
					c.latest = &job{fence: r.Fence}
				}
				return err
			}
		}, "a later operation has replaced the host"},
		"refuses a known key only in the check": {early, func(c *client) {
			right := c.check
			c.check = func(r replacement) error {
				if c.jobs[r.Key] != nil {
					return provider.Permanent(errors.New("the host was replaced"))
				}
				return right(r)
			}
		}, "Check refuses a key that was accepted"},

		"tries an unknown image again": {image, func(c *client) {
			right := c.judge
			c.judge = func(r replacement) error {
				if r.Image == "unknown" {
					return errors.New("404")
				}
				return right(r)
			}
		}, "an unknown image is refused with an error that is not permanent"},

		"returns only when the host is installed": {running, func(c *client) {
			right := c.replace
			c.replace = func(ctx ctx, r replacement) (string, error) {
				id, err := right(ctx, r)
				for err == nil && c.running(c.jobs[r.Key]) {
					c.mu.Unlock()
					runtime.Gosched()
					c.mu.Lock()
				}
				return id, err
			}
		}, "Replace returns only when the host is installed"},
		"says nothing about a running installation": {running, func(c *client) {
			right := c.poll
			c.poll = func(id string) (result, error) {
				progress, err := right(id)
				progress.Message = ""
				return progress, err
			}
		}, `Poll returns the state "Running" and the message ""`},

		"takes over a busy host, and lets both installations succeed": {busy, func(c *client) {
			right := c.judge
			c.judge = func(r replacement) error {
				if c.held {
					return nil
				}
				return right(r)
			}
		}, `Poll reports "Succeeded" for an installation that a higher fence has taken over`},
		"stores the key of a request for a busy host": {busy, func(c *client) {
			right := c.replace
			c.replace = func(ctx ctx, r replacement) (string, error) {
				id, err := right(ctx, r)
				if err != nil && c.held {
					c.jobs[r.Key] = &job{}
				}
				return id, err
			}
		}, "the host was installed 1 times instead of 2"},
		"refuses a busy host for good": {busy, func(c *client) {
			right := c.judge
			c.judge = func(r replacement) error {
				if err := right(r); err != nil {
					return provider.Permanent(err)
				}
				return nil
			}
		}, "is refused with a permanent error, although it can be replaced later"},

		"calls a lost answer a refusal": {"the record comes first", func(c *client) {
			right := c.replace
			c.replace = func(ctx ctx, r replacement) (string, error) {
				id, err := right(ctx, r)
				if ctx.Err() != nil {
					return "", provider.Refused(ctx.Err())
				}
				return id, err
			}
		}, "made with Refused, although the host is installed"},
		"says too early that the old host is down": {down, func(c *client) {
			right := c.poll
			c.poll = func(id string) (result, error) {
				progress, err := right(id)
				progress.OldHostDown = true
				return progress, err
			}
		}, "while the old system runs"},
		"never gives up": {end, func(c *client) {
			right := c.poll
			c.poll = func(id string) (result, error) {
				progress, err := right(id)
				if progress.State == provider.Failed {
					progress.State = provider.Running
				}
				return progress, err
			}
		}, "has not failed within"},
		"refuses the repair of a failed host": {end, func(c *client) {
			right := c.judge
			c.judge = func(r replacement) error {
				if c.latest != nil && c.latest.failed {
					return provider.Permanent(errors.New("the host has failed"))
				}
				return right(r)
			}
		}, "a bad image blocks its own repair"},
	} {
		covered[test.clause] = true
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSuite(configure(newSite(), test.breaks))
			for _, clause := range contract {
				if clause.name == test.clause && timesOut.MatchString(test.words) {
					s.Timeout = 100 * time.Millisecond // it has to pass
				}
				err := clause.check(t.Context(), s)
				if clause.name == test.clause {
					require.ErrorContains(t, err, test.words)
					return
				}
				require.NoError(t, err, clause.name)
			}
		})
	}
	require.Len(t, covered, len(contract), "each clause has a provider that breaks it")
}
