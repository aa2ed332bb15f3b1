package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// contactTimeout bounds the detection of an unreachable or frozen agent.
	contactTimeout = time.Second
	// stagger is the delay before more agents are probed. It is far longer than a
	// response takes within one data centre.
	stagger = 150 * time.Millisecond
	// guardInterval is how long a call waits before its agent is probed. Together with
	// stagger, it bounds the delay that a frozen agent causes.
	guardInterval = 400 * time.Millisecond
	// watchGuardInterval replaces guardInterval for watches, which are mostly idle.
	watchGuardInterval = 5 * time.Second
)

// errSilent cancels a request to an unresponsive agent.
var errSilent = errors.New("the agent is unresponsive; switching to another one")

// probeLocked returns the first candidate that is ready. If none is, it returns the
// first error, and the first candidate that responded at all, if any. A candidate that refuses
// plain HTTP is the last choice of a client that has never found an agent, so that its call fails
// at once with the remedy.
//
// It probes the candidates in order and moves on immediately after a failure. The number
// of probes doubles after each stagger interval, so 60 dead candidates cost less than a
// second.
func (a *agents) probeLocked(parent context.Context, candidates []*agent) (found *agent, err error) {
	timeout := contactTimeout
	if countNodes(candidates) == 1 {
		timeout = a.timeout // there is no alternative
	}
	var probes sync.WaitGroup
	defer probes.Wait()
	ctx, cancel := context.WithTimeout(parent, timeout)
	defer cancel()
	errs, done := make([]error, len(candidates)), make(chan int, len(candidates))
	deadAfter := map[*agent]time.Time{} // candidates that have not responded
	defer markDead(parent, deadAfter)
	tick := time.Tick(stagger)
	for started, finished, wanted := 0, 0, 1; finished < len(candidates) && ctx.Err() == nil; {
		for ; started < min(wanted, len(candidates)); started++ {
			i := started
			deadAfter[candidates[i]] = time.Now().Add(stagger)
			probes.Go(func() { errs[i] = candidates[i].ready(ctx); done <- i })
		}
		select {
		case i := <-done:
			c := candidates[i]
			if isTransport(errs[i]) {
				deadAfter[c] = time.Time{}
			} else {
				delete(deadAfter, c)
				found, c.responded = cmp.Or(found, c), time.Now()
			}
			if errs[i] == nil {
				return c, nil
			}
			err, finished, wanted = cmp.Or(err, errs[i]), finished+1, started+1
		case <-tick:
			wanted = 2 * started
		case <-ctx.Done():
		}
	}

	// Unless ctx has ended, all probes have finished.
	if found == nil && ctx.Err() == nil && !a.anyFound.Load() {
		if i := slices.IndexFunc(errs, func(err error) bool { return errors.Is(err, errSpeaksTLS) }); i >= 0 {
			return candidates[i], errs[i]
		}
	}
	return found, cmp.Or[error](err, &transportError{addr: candidates[0].addr, err: ctx.Err()})
}

// markDead records a failure for each overdue agent, unless the caller gave up first.
func markDead(ctx context.Context, deadAfter map[*agent]time.Time) {
	now := time.Now()
	for c, deadline := range deadAfter {
		if ctx.Err() == nil && !now.Before(deadline) {
			c.failed = now
		}
	}
}

// guard returns a context that is canceled with errSilent if c becomes unresponsive.
// It checks every interval until release is called.
func (a *agents) guard(ctx context.Context, c *agent, interval time.Duration) (guarded context.Context, release func()) {
	return a.guardTransfer(ctx, c, interval, nil, func() bool { return true })
}

// guardTransfer is like guard, but takes moving bytes for a response. While the call cannot be
// repeated, c must stay silent for contactTimeout: giving up fails that call, and a busy agent may miss one probe.
func (a *agents) guardTransfer(ctx context.Context, c *agent, interval time.Duration, bytes *flow,
	isRepeatable func() bool) (guarded context.Context, release func()) {
	guarded, cancel := context.WithCancelCause(ctx)
	var checks sync.WaitGroup
	checks.Go(func() {
		for heard := time.Now(); retry.Sleep(guarded, interval); {
			// The bytes may move again while the probe waits.
			isSilent := !bytes.isMoving() && a.unresponsive(guarded, c) && !bytes.isMoving()

			if !isSilent {
				heard = time.Now()
			} else if isRepeatable() || time.Since(heard) >= contactTimeout {
				cancel(errSilent)
			}
		}
	})
	return guarded, func() {
		cancel(nil)
		checks.Wait()
	}
}

// unresponsive reports whether another agent is ready before c responds to a probe,
// and if so switches to that agent. Concurrent calls share a recent result.
func (a *agents) unresponsive(ctx context.Context, c *agent) bool {
	if a.lock(ctx) != nil {
		return false
	}
	defer a.unlock()
	start := time.Now()
	if start.Sub(c.silent) < guardInterval {
		return true
	}
	others := slices.DeleteFunc(a.rankedLocked(), c.sameNode)
	if len(others) == 0 || start.Sub(c.responded) < guardInterval/2 {
		return false
	}
	found, err := a.probeLocked(ctx, append([]*agent{c}, others...))
	if err != nil || !c.responded.Before(start) {
		return false
	}
	c.silent = time.Now()
	a.failNodeLocked(c)
	if a.active == c {
		a.active, a.refreshAt = found, time.Time{}
	}
	return true
}
