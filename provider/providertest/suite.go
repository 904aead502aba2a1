package providertest

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"unbounded-cloud.io/hostformat/provider"
)

// suite is one run of the contract against one provider.
type suite struct {
	Config
	run   string // makes keys unique: the provider may know those of earlier runs
	fence int64
	ids   map[string]string // identifiers of accepted requests, by key
}

func newSuite(config Config) *suite {
	config.Machine = cmp.Or(config.Machine, "machine-1")
	config.UnknownID = cmp.Or(config.UnknownID, "unknown")
	config.Timeout = cmp.Or(config.Timeout, time.Minute)
	// The provider may also know the fences of earlier runs. The time makes these higher.
	return &suite{Config: config, run: rand.Text(), fence: time.Now().Unix(), ids: map[string]string{}}
}

// next returns a request with a new key and a higher fence than all before.
func (s *suite) next() provider.Replacement {
	s.fence += 10
	return s.request(s.fence)
}

// request returns a request with a new key.
func (s *suite) request(fence int64) provider.Replacement {
	operation := s.run + "-" + rand.Text()
	r := provider.Replacement{
		Key: operation + "/" + s.Machine, Machine: s.Machine, ProviderID: s.ProviderID, Image: s.Image,
		Format: "CloudInit", Operation: operation, Fence: fence, UserData: []byte("#cloud-config\n{}\n"),
	}
	return withTarget(r)
}

// withTarget fills in what providers for the first release read.
func withTarget(r provider.Replacement) provider.Replacement {
	r.Target = provider.Target{Key: r.Key, Machine: r.Machine, ProviderID: r.ProviderID}
	return r
}

// accept calls Replace until it succeeds, as the controller does, each time with a new
// client.
func (s *suite) accept(ctx context.Context, r provider.Replacement) (id string, err error) {
	err = s.repeat(ctx, func() (err error) {
		id, err = s.Open().Replace(ctx, r)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("Replace does not accept a host that can be replaced: %w", err)
	}
	return id, s.identify(r, id)
}

// identify checks an identifier that Replace has returned.
func (s *suite) identify(r provider.Replacement, id string) error {
	if id == "" {
		return errors.New("Replace returns an empty identifier")
	}
	if known, found := s.ids[r.Key]; found && known != id {
		return fmt.Errorf("Replace returns the identifiers %q and %q for one key", known, id)
	}
	for key, known := range s.ids {
		if known == id && key != r.Key {
			return fmt.Errorf("Replace returns the identifier %q for two keys, so Poll cannot know which installation is meant", id)
		}
	}
	s.ids[r.Key] = id
	return nil
}

// finish waits until an installation has succeeded.
func (s *suite) finish(ctx context.Context, id string) error {
	return s.await(ctx, id, provider.Succeeded, nil)
}

// await waits until an installation has a final state. judge, if set, checks each answer of Poll.
func (s *suite) await(ctx context.Context, id string, want provider.State, judge func(provider.Progress) error) error {
	return s.repeat(ctx, func() error {
		progress, err := s.Open().Poll(ctx, id)
		if err != nil {
			return fmt.Errorf("Poll of an accepted replacement: %w", err)
		}
		if judge != nil {
			if err := judge(progress); err != nil {
				return provider.Permanent(err)
			}
		}
		switch progress.State {
		case want:
			return nil
		case provider.Failed, provider.Succeeded:
			return provider.Permanent(fmt.Errorf("the installation %s: %s", strings.ToLower(string(progress.State)), progress.Message))
		default:
			return fmt.Errorf("the installation has not %s within %s: %s: %s", strings.ToLower(string(want)), s.Timeout, progress.State, progress.Message)
		}
	})
}

// install replaces the host and waits for the result.
func (s *suite) install(ctx context.Context, r provider.Replacement) error {
	id, err := s.accept(ctx, r)
	if err != nil {
		return err
	}
	return s.finish(ctx, id)
}

// checks reports whether the provider has the method Check.
func (s *suite) checks() bool {
	_, ok := provider.AsChecker(s.Open())
	return ok
}

// check calls Check of a new client. Without this method, a provider refuses nothing early.
func (s *suite) check(ctx context.Context, r provider.Replacement) error {
	if client, ok := provider.AsChecker(s.Open()); ok {
		return client.Check(ctx, r)
	}
	return nil
}

var errAccepted = errors.New("Replace accepts it")

// refuse returns the error with which Replace refuses a request. The other error says what is
// wrong: Replace accepts the request, Check does not return the same kind of error, or the
// host is installed all the same.
func (s *suite) refuse(ctx context.Context, r provider.Replacement) (refusal, wrong error) {
	before := s.Installations()
	early := s.check(ctx, r)
	_, refusal = s.Open().Replace(ctx, r)
	switch {
	case refusal == nil:
		return nil, errAccepted
	case s.Installations() != before:
		return nil, fmt.Errorf("Replace returns an error, but installs the host: %w", refusal)
	case !s.checks():
	case early == nil:
		return nil, fmt.Errorf("Check accepts what Replace refuses, so the pods of the host would be evicted for nothing. Replace says: %w", refusal)
	case provider.IsPermanent(early) != provider.IsPermanent(refusal):
		return nil, fmt.Errorf("only one of Check and Replace returns a permanent error. Check says: %w. Replace says: %w", early, refusal)
	}
	return refusal, nil
}

// repeatRefused installs the host for another request, and then for one that was refused before, whose
// fence is higher.
func (s *suite) repeatRefused(ctx context.Context, other, refused provider.Replacement) error {
	const unchanged = "A call that returns an error must change nothing: it must not store the key or the fence, and the installation must not start later"
	before := s.Installations()
	for i, r := range []provider.Replacement{other, refused} { // the first one takes a while, in which the other could start
		if err := s.install(ctx, r); err != nil {
			return fmt.Errorf("after a request was refused: %w. %s", err, unchanged)
		}
		if err := s.installed(i+1, before, "after a request was refused, and then repeated. "+unchanged); err != nil {
			return err
		}
	}
	return nil
}

// repeat calls f until it returns no error or a permanent one, for at most Timeout. It
// returns the last error.
func (s *suite) repeat(ctx context.Context, f func() error) error {
	end := time.After(s.Timeout)
	for {
		err := f()
		if err == nil || provider.IsPermanent(err) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-end:
			return err
		case <-time.After(s.Timeout / 1000):
		}
	}
}

// returns calls f, and reports whether it returned within Timeout, and with which error.
func (s *suite) returns(f func() error) (returned bool, err error) {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return true, err
	case <-time.After(s.Timeout):
		return false, nil
	}
}

// installed checks how many installations have been started since before.
func (s *suite) installed(want, before int, when string) error {
	if n := s.Installations() - before; n != want {
		return fmt.Errorf("the host was installed %d times instead of %d, %s", n, want, when)
	}
	return nil
}
