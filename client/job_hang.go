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
	"github.com/framedb/framedb/internal/jobs/jobwire"
	"github.com/framedb/framedb/internal/retry"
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

func (h *jobHangs) set(call *jobCall, isHanging bool) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.calls[call] = isHanging
	if isHanging && h.countLocked() == h.workers {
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

// mustSpare reports whether an earlier call for an object hangs, and so do half of all workers.
func (h *jobHangs) mustSpare(item *JobItem) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	earlier := 0
	for call := range h.calls {
		if len(call.items) == 1 && call.items[0].stored == item.stored && call.items[0].Bucket == item.Bucket {
			earlier++
		}
	}
	return earlier > 0 && 2*max(earlier, h.countLocked()) >= h.workers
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

	hangs := jc.run.hangs
	hangs.set(call, false)
	defer hangs.remove(call)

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
	if context.Cause(call.ctx) == errJobRevoked && !jc.outwait(returned, call) {
		context.AfterFunc(returned, func() { closeResults(results) })
		return nil, errJobRevoked
	}

	<-returned.Done()
	return results, err
}

// outwaitEarlierCall lets an attempt time out without a call, rather than lose a scarce worker to an object
// that hangs already.
func (jc *jobConn) outwaitEarlierCall(call *jobCall, start *jobwire.Message) error {
	for jc.run.hangs.mustSpare(call.items[0]) {
		if !retry.Sleep(call.ctx, hangInterval) {
			return context.Cause(call.ctx)
		}
		if !jc.run.hangs.mustSpare(call.items[0]) {
			jc.send(start) // the timeout begins again
		}
	}
	return nil
}

// outwait reports whether a function that has timed out has returned. It stops the run if all workers hang.
func (jc *jobConn) outwait(returned context.Context, call *jobCall) bool {
	r := jc.run
	r.hangs.set(call, true)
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
