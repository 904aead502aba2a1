package providertest

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"unbounded-cloud.io/hostformat/provider"
)

// clause is one part of the contract. check returns what the provider does wrong.
type clause struct {
	name  string
	check func(context.Context, *suite) error
}

// contract has the guarantees of package provider, and what the methods of a provider say
// besides. No installation is running before and after each clause.
var contract = []clause{
	{"unknown identifiers are permanent errors", unknownID},
	{"short calls", shortCalls},
	{"one key, one installation", oneKey},
	{"one key, one installation, in concurrent calls", concurrentCalls},
	{"the record comes first", recordFirst},
	{"a fence against the past", fence},
	{"a fence against the past, in a paused call", pausedCall},
	{"one host, one spelling", oneSpelling},
	{"no later start", noLaterStart},
	{"refusals come early", earlyRefusals},
	{"unknown images are refused for good", unknownImage},
	{"progress while the host is installed", progress},
	{"a host that is being installed is refused or taken over", busyHost},
	{"down first", downFirst},
	{"no installation without an end", givenUp},
}

func unknownID(ctx context.Context, s *suite) error {
	progress, err := s.Open().Poll(ctx, s.UnknownID)
	if err == nil {
		return fmt.Errorf("Poll reports %q for an identifier that it does not know. Return a permanent error: otherwise the operation ends late, or with a wrong result", progress.State)
	}
	if !provider.IsPermanent(err) {
		return fmt.Errorf("Poll returns an error that is not permanent for an identifier that it does not know: %w. The controller would repeat the call", err)
	}
	return nil
}

func oneKey(ctx context.Context, s *suite) error {
	r, before := s.next(), s.Installations()
	id, err := s.accept(ctx, r)
	if err != nil {
		return err
	}
	for range 2 { // during the installation, and afterwards
		if _, err := s.accept(ctx, r); err != nil {
			return err
		}
		if err := s.finish(ctx, id); err != nil {
			return err
		}
	}
	return s.installed(1, before, "after new clients repeated the same call. Store the keys where the hosts are managed, and not in the process")
}

func concurrentCalls(ctx context.Context, s *suite) error {
	r, before := s.next(), s.Installations()
	clients := []provider.Provider{s.Open(), s.Open(), s.Open(), s.Open()}
	ids := make(chan string, len(clients))
	var calls sync.WaitGroup
	for _, client := range clients {
		calls.Go(func() {
			if id, err := client.Replace(ctx, r); err == nil { // otherwise, the controller repeats the call
				ids <- id
			}
		})
	}
	calls.Wait()
	close(ids)
	for id := range ids {
		if err := s.identify(r, id); err != nil {
			return err
		}
	}
	if err := s.install(ctx, r); err != nil {
		return err
	}
	return s.installed(1, before, "for concurrent calls with one key. Check the key and start the installation in one step, for example with a compare-and-swap")
}

// interrupted is a context that calls a function when it is used for the last of a number of times.
type interrupted struct {
	context.Context
	interrupt func()
	left      atomic.Int64
}

func (c *interrupted) use() {
	if c.left.Add(-1) == 0 {
		c.interrupt()
	}
}

func (c *interrupted) Done() <-chan struct{} {
	c.use()
	return c.Context.Done()
}

func (c *interrupted) Err() error {
	c.use()
	return c.Context.Err()
}

// recordFirst interrupts a call at the first moment at which the provider uses its context,
// repeats it and interrupts it at the second one, and so on, until it succeeds. So the call is
// also interrupted between any two requests that it consists of, as in a crash.
func recordFirst(ctx context.Context, s *suite) error {
	r, before := s.next(), s.Installations()
	end := time.Now().Add(s.Timeout)
	for moment := int64(1); ; moment++ {
		call := &interrupted{}
		call.Context, call.interrupt = context.WithCancel(ctx)
		call.left.Store(moment)
		_, err := s.Open().Replace(call, r)
		call.interrupt()
		if err == nil {
			break
		}
		if provider.IsRefused(err) && s.Installations() != before {
			return fmt.Errorf("Replace returns an error that was made with Refused, although the host is installed for this key. Use Refused only if you know that no call with the key was accepted: %w", err)
		}
		if provider.IsPermanent(err) || time.Now().After(end) {
			return fmt.Errorf("Replace does not accept a request after the same one was interrupted: %w", err)
		}
	}
	if err := s.install(ctx, r); err != nil {
		return fmt.Errorf("after a call was interrupted and repeated: %w", err)
	}
	return s.installed(1, before, "because the provider acts before it records: a call was interrupted, and then repeated with the same key. Store the key before the installation starts, or in the same step")
}

func fence(ctx context.Context, s *suite) error {
	r := s.next()
	if err := s.install(ctx, r); err != nil {
		return err
	}
	for what, fence := range map[string]int64{"a lower fence": r.Fence - 1, "the same fence with another key": r.Fence} {
		refusal, wrong := s.refuse(ctx, s.request(fence))
		if wrong != nil {
			return fmt.Errorf("%s (%d after %d) has to be refused, so that a delayed call cannot install an old image over a new one: %w", what, fence, r.Fence, wrong)
		}
		if !provider.IsPermanent(refusal) {
			return fmt.Errorf("%s is refused with an error that is not permanent: %w", what, refusal)
		}
	}
	return nil
}

// pausedCall pauses a call while a later operation replaces the host, as if its process had no CPU.
// A provider that reads the fence first can be paused until just before it starts the installation.
// Therefore, pausedCall looks for the last moment at which the call is still refused.
func pausedCall(ctx context.Context, s *suite) error {
	for first, last := int64(1), int64(1000); first < last; {
		moment := (first + last) / 2
		r, later := s.next(), s.next()
		accepted, before, failure := make(chan struct{}), 0, error(nil)
		overtake := sync.OnceFunc(func() {
			id, err := s.accept(ctx, later)
			close(accepted)
			if err == nil {
				err = s.finish(ctx, id)
			}
			before, failure = s.Installations(), err
		})
		call := &interrupted{Context: ctx, interrupt: func() {
			go overtake()
			select {
			case <-accepted:
				overtake() // to the end
			case <-time.After(s.Timeout / 100): // the paused call holds a lock
			}
		}}
		call.left.Store(moment)
		id, refusal := s.Open().Replace(call, r)
		overtake()
		if failure != nil {
			return fmt.Errorf("while a call with a lower fence was paused: %w", failure)
		}
		if refusal == nil {
			_ = s.finish(ctx, id) // it fails if the host was replaced since
			last = moment
		} else {
			first = moment + 1
		}
		if err := s.installed(0, before, "because a paused call installed its old image after a later operation had replaced the host. Compare the fence in the step that starts the installation, for example with a compare-and-swap"); err != nil {
			return err
		}
	}
	return nil
}

func oneSpelling(ctx context.Context, s *suite) error {
	if len(s.OtherSpellings) == 0 {
		return missingField("OtherSpellings")
	}
	for _, other := range s.OtherSpellings {
		r := s.next()
		r.ProviderID = other
		refusal, wrong := s.refuse(ctx, withTarget(r))
		if wrong != nil {
			return fmt.Errorf("one host, one spelling: %q names the host %q, and has to be refused, because two operations could otherwise replace it at the same time: %w", other, s.ProviderID, wrong)
		}
		if !provider.IsPermanent(refusal) {
			return fmt.Errorf("the spelling %q is refused with an error that is not permanent: %w", other, refusal)
		}
		if !strings.Contains(strings.ReplaceAll(refusal.Error(), strconv.Quote(other), ""), s.ProviderID) {
			return fmt.Errorf("the error for the spelling %q does not contain the right one, %q: %w", other, s.ProviderID, refusal)
		}
	}
	return nil
}

func noLaterStart(ctx context.Context, s *suite) error {
	if s.Disable == nil {
		return missingField("Disable")
	}
	enable := sync.OnceFunc(s.Disable())
	defer enable()
	other, refused := s.next(), s.next()
	if _, wrong := s.refuse(ctx, refused); wrong != nil {
		return fmt.Errorf("a host that cannot be installed now has to be refused: %w", wrong)
	}
	enable()
	return s.repeatRefused(ctx, other, refused)
}

func earlyRefusals(ctx context.Context, s *suite) error {
	if !s.checks() {
		return missingField("Open to a provider with the method Check")
	}
	r, before := s.next(), s.Installations()
	plan := r
	plan.UserData = nil
	for _, check := range []provider.Replacement{plan, s.request(r.Fence + 5)} {
		if err := s.repeat(ctx, func() error { return s.check(ctx, check) }); err != nil {
			return fmt.Errorf("Check refuses a host that can be replaced (%s): %w", check, err)
		}
	}
	if err := s.install(ctx, r); err != nil {
		return fmt.Errorf("after Check accepted this request, and another one with a higher fence: %w", err)
	}
	if err := s.installed(1, before, "after two calls of Check and one of Replace. Check must neither install the host nor store anything"); err != nil {
		return err
	}
	if err := s.check(ctx, r); err != nil {
		return fmt.Errorf("Check refuses a key that was accepted, and Replace does not: %w", err)
	}
	return nil
}

func unknownImage(ctx context.Context, s *suite) error {
	if s.UnknownImage == "" {
		return missingField("UnknownImage")
	}
	r := s.next()
	r.Image = s.UnknownImage
	refusal, wrong := s.refuse(ctx, r)
	if wrong != nil {
		return fmt.Errorf("an unknown image has to be refused: %w", wrong)
	}
	if !provider.IsPermanent(refusal) {
		return fmt.Errorf("an unknown image is refused with an error that is not permanent: %w", refusal)
	}
	return nil
}

func shortCalls(ctx context.Context, s *suite) error {
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	r, before, client := s.next(), s.Installations(), s.Open()
	for _, method := range []struct {
		name string
		call func() error
	}{
		{"Check", func() error { return s.check(ctx, r) }},
		{"Replace", func() error { _, err := client.Replace(ctx, r); return err }},
		{"Poll", func() error { _, err := client.Poll(ctx, s.UnknownID); return err }},
	} {
		if method.name == "Check" && !s.checks() {
			continue
		}
		returned, err := s.returns(method.call)
		if !returned {
			return fmt.Errorf("%s ignores its context: the context was done, and the call did not return within %s. Pass the context to each request", method.name, s.Timeout)
		}
		if err == nil {
			return fmt.Errorf("%s ignores its context: the context was done, and the call succeeded. Pass the context to each request", method.name)
		}
		if method.name != "Poll" && provider.IsPermanent(err) {
			return fmt.Errorf("%s calls a passing error permanent: the call was canceled, and can succeed when it is repeated: %w", method.name, err)
		}
	}
	return s.installed(0, before, "although the context of the call was done")
}

func progress(ctx context.Context, s *suite) error {
	if s.Hold == nil {
		return missingField("Hold")
	}
	release := sync.OnceFunc(s.Hold())
	defer release()
	r, id := s.next(), ""
	returned, err := s.returns(func() (err error) {
		id, err = s.accept(ctx, r)
		return err
	})
	if !returned {
		return fmt.Errorf("Replace returns only when the host is installed: it did not return within %s while the installation was running. Return when the request is accepted, and report the rest in Poll", s.Timeout)
	}
	if err != nil {
		return err
	}
	progress, err := s.Open().Poll(ctx, id)
	if err != nil {
		return fmt.Errorf("Poll of a running installation: %w", err)
	}
	if progress.State != provider.Running || progress.Message == "" {
		return fmt.Errorf("Poll returns the state %q and the message %q while the host is being installed. Return %q, and a message for users", progress.State, progress.Message, provider.Running)
	}
	release()
	return s.finish(ctx, id)
}

func busyHost(ctx context.Context, s *suite) error {
	if s.Hold == nil {
		return missingField("Hold")
	}
	release := sync.OnceFunc(s.Hold())
	defer release()
	id, err := s.accept(ctx, s.next())
	if err != nil {
		return err
	}
	other, later, before := s.next(), s.next(), s.Installations()
	refusal, wrong := s.refuse(ctx, later)
	if errors.Is(wrong, errAccepted) {
		release()
		return takenOver(ctx, s, id, later, before)
	}
	if wrong != nil {
		return fmt.Errorf("a host that is being installed for another operation has to be refused or taken over: %w", wrong)
	}
	if provider.IsPermanent(refusal) {
		return fmt.Errorf("a host that is being installed for another operation is refused with a permanent error, although it can be replaced later: %w", refusal)
	}
	release()
	if err := s.finish(ctx, id); err != nil {
		return err
	}
	return s.repeatRefused(ctx, other, later)
}

// takenOver checks a provider that has accepted a later request during an installation.
func takenOver(ctx context.Context, s *suite, earlier string, later provider.Replacement, before int) error {
	if err := s.install(ctx, later); err != nil {
		return fmt.Errorf("after a higher fence has taken over the host: %w", err)
	}
	if progress, err := s.Open().Poll(ctx, earlier); progress.State != provider.Failed && !provider.IsPermanent(err) {
		return fmt.Errorf("Poll reports %q for an installation that a higher fence has taken over. Report %q: the host does not run its image", progress.State, provider.Failed)
	}
	return s.installed(1, before, "when a higher fence took it over")
}

func downFirst(ctx context.Context, s *suite) error {
	if s.System == nil {
		return missingField("System")
	}
	old, release := s.System(), func() {}
	if old == "" {
		return errors.New("Config.System says that no system runs on a host that is installed")
	}
	if s.Hold != nil { // for the first answer, so that it is one of a running installation
		release = sync.OnceFunc(s.Hold())
	}
	defer release()
	id, err := s.accept(ctx, s.next())
	if err != nil {
		return err
	}
	return s.await(ctx, id, provider.Succeeded, func(progress provider.Progress) error {
		defer release()
		if (progress.OldHostDown || progress.State == provider.Succeeded) && s.System() == old {
			return fmt.Errorf("Poll reports %+v while the old system runs. The controller would delete pods that still run", progress)
		}
		return nil
	})
}

func givenUp(ctx context.Context, s *suite) error {
	if s.BrokenImage == "" {
		return missingField("BrokenImage")
	}
	r := s.next()
	r.Image = s.BrokenImage
	id, err := s.accept(ctx, r)
	if err != nil {
		return err
	}
	if err := s.await(ctx, id, provider.Failed, nil); err != nil {
		return fmt.Errorf("the installation of a broken image has to fail, at the latest after a time limit of the provider: %w", err)
	}
	repair, before := s.next(), s.Installations()
	err = s.repeat(ctx, func() error { return s.check(ctx, repair) })
	if err == nil {
		err = s.install(ctx, repair)
	}
	if err != nil {
		return fmt.Errorf("a higher fence has to take over a host whose installation has failed, or a bad image blocks its own repair: %w", err)
	}
	return s.installed(1, before, "after an installation had failed")
}
