package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// hangInterval is how often a worker looks at the calls that hang.
const hangInterval = 50 * time.Millisecond

// jobHangs knows the calls of a run with a timeout. A function that ignores its context keeps its worker.
// It is safe for concurrent use.
type jobHangs struct {
	workers int

	mu sync.Mutex
	// The remaining fields are guarded by mu.
	calls map[*jobCall]bool // true once it has timed out
	// allSince is since when all workers hang, or zero.
	allSince time.Time
}

// admit adds a call, unless an earlier one for its object hangs, and so do half of all workers.
func (h *jobHangs) admit(call *jobCall) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	// The next attempt may arrive before another connection has heard of the timeout. But an object has only
	// one attempt at a time, so at most one call of each other object still runs.
	name, hasEarlier, running := call.items[0].nameInJob(), false, map[string]bool{}
	for other, isHanging := range h.calls {
		if otherName := other.items[0].nameInJob(); otherName == name {
			hasEarlier = hasEarlier || len(other.items) == 1
		} else if !isHanging {
			running[otherName] = true
		}
	}
	if hasEarlier && 2*(len(h.calls)-len(running)) >= h.workers {
		return false
	}

	h.calls[call] = false
	return true
}

func (h *jobHangs) noteTimeout(call *jobCall) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.calls[call] = true
	if h.countLocked() == h.workers {
		h.allSince = time.Now()
	}
}

func (h *jobHangs) remove(call *jobCall) {
	h.mu.Lock()
	defer h.mu.Unlock()

	delete(h.calls, call)
	h.allSince = time.Time{}
}

func (h *jobHangs) countLocked() (hanging int) {
	for _, isHanging := range h.calls {
		if isHanging {
			hanging++
		}
	}
	return hanging
}

// culprits returns the objects that hang, if all workers have hung for this long.
func (h *jobHangs) culprits(patience time.Duration) []wire.JobFailure {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.allSince.IsZero() || time.Since(h.allSince) < patience {
		return nil
	}

	byName := map[string]wire.JobFailure{}
	for call := range h.calls {
		for _, item := range call.items {
			byName[item.nameInJob()] = wire.JobFailure{Bucket: item.Bucket, Key: string(item.Key), Message: errJobTimeout.Error()}
		}
	}

	var failures []wire.JobFailure
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		failures = append(failures, byName[name])
	}
	return failures[:min(len(failures), maxNamedFailures)]
}

// callOrAbandon is like call. It does not wait for a function that has timed out once the worker has ended.
func (jc *jobConn) callOrAbandon(call *jobCall, start *jobwire.Message) ([]JobResult, error) {
	if jc.run.opts.Timeout == 0 {
		return jc.call(call)
	}
	if err := jc.outwaitEarlierCall(call, start); err != nil {
		return nil, err
	}
	defer jc.run.hangs.remove(call)

	deadline := time.Now()
	for range call.items {
		deadline = deadline.Add(jc.run.opts.Timeout)
	}

	var results []JobResult
	err := errors.New("the function has ended its goroutine")
	returned, markReturned := context.WithCancel(context.Background())
	go func() {
		defer markReturned()
		results, err = jc.call(call)
	}()

	select {
	case <-returned.Done():
	case <-call.ctx.Done():
	}

	cause, isAbandoned := context.Cause(call.ctx), false
	if cause == errJobRevoked {
		isAbandoned = !jc.outwait(returned, call)
	} else if cause != nil { // the worker has ended, so no agent keeps the time
		isAbandoned = retry.Sleep(returned, time.Until(deadline)) && retry.Sleep(returned, jobCancelGrace)
	}
	if isAbandoned {
		context.AfterFunc(returned, func() { closeResults(results) })
		return nil, cause
	}

	<-returned.Done()
	return results, err
}

// outwaitEarlierCall lets an attempt time out without a call, rather than lose a scarce worker to an object
// that hangs already. If it returns nil, the call is admitted.
func (jc *jobConn) outwaitEarlierCall(call *jobCall, start *jobwire.Message) error {
	if jc.run.hangs.admit(call) {
		return nil
	}

	for retry.Sleep(call.ctx, hangInterval) {
		if jc.run.hangs.admit(call) {
			jc.send(start) // the timeout begins again
			return nil
		}
	}
	return context.Cause(call.ctx)
}

// outwait reports whether a function that has timed out has returned. It stops the run if all workers hang.
func (jc *jobConn) outwait(returned context.Context, call *jobCall) bool {
	r := jc.run
	r.hangs.noteTimeout(call)
	for _, item := range call.items {
		jc.spendPlace(item, &jobwire.Message{Message: errJobTimeout.Error()})
	}
	jc.giveBackPlaces()

	for retry.Sleep(returned, hangInterval) {
		if jc.working.Err() != nil {
			return !retry.Sleep(returned, jobCancelGrace)
		}

		reason := "all its workers hang in calls that have timed out"
		if r.hangs.culprits(jobCancelGrace) != nil && !r.hasHung.Swap(true) {
			r.warn(fmt.Sprintf("%s, and it stops after %v unless one returns", reason, r.maxOutage()))
		}
		if failures := r.hangs.culprits(r.maxOutage()); failures != nil {
			jobwire.TellStarter(jobwire.ReportBroken)
			r.end(nil, &JobFailedError{Name: r.job.name, Failures: failures, Stopped: reason + ": let the function return when its context ends"})
			r.stop()
		}
	}
	return true
}

func closeResults(results []JobResult) {
	for _, result := range results {
		if closer, isCloser := result.Reader.(io.Closer); isCloser {
			closeResult(closer)
		}
	}
}
