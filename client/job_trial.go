package client

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

// maxNamedFailures is how many objects the error of a run names, as in the agent's.
const maxNamedFailures = 10

// jobTrial has a place for each object that a run with a Limit may process. A refused call keeps its places
// for the next items. It is safe for concurrent use.
type jobTrial struct {
	places *semaphore.Weighted

	mu sync.Mutex
	// The remaining fields are guarded by mu.
	left     int // the places that are not spent
	failures []wire.JobFailure
}

// newJobTrial returns nil for a run without a limit.
func newJobTrial(limit int) *jobTrial {
	if limit <= 0 {
		return nil
	}
	return &jobTrial{places: semaphore.NewWeighted(int64(limit)), left: limit}
}

// spend uses up a place for a result, or for a failure if that is not nil. It reports whether that was the last.
func (t *jobTrial) spend(item *JobItem, failure *jobwire.Message) (isOver bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.failures = slices.DeleteFunc(t.failures, func(f wire.JobFailure) bool { return f.Bucket == item.Bucket && f.Key == string(item.Key) })
	if failure != nil {
		t.failures = append(t.failures, wire.JobFailure{Bucket: item.Bucket, Key: string(item.Key), Message: failure.Message, Traceback: failure.Traceback})
	}

	t.left--
	return t.left == 0
}

// awaitPlaces leaves a call those items for which the trial has places, and gives up the others.
func (jc *jobConn) awaitPlaces(call *jobCall) error {
	trial := jc.run.trial
	if trial == nil {
		return nil
	}

	if jc.places == 0 {
		jc.blameNothing()
		if err := trial.places.Acquire(call.ctx, 1); err != nil {
			return err
		}
		jc.places++
	}
	for jc.places < len(call.items) && trial.places.TryAcquire(1) {
		jc.places++
	}

	kept := min(jc.places, len(call.items))
	for _, item := range call.items[kept:] {
		jc.items.revoke(item.id)
		jc.send(&jobwire.Message{Op: jobwire.OpReturn, ID: item.id})
	}
	call.items = call.items[:kept]
	return nil
}

// spendPlace follows the result of an item, or its failure if that is not nil.
func (jc *jobConn) spendPlace(item *JobItem, failure *jobwire.Message) {
	if jc.places == 0 {
		return
	}

	jc.places--
	if jc.run.trial.spend(item, failure) {
		jc.run.stop()
	}
}

func (jc *jobConn) giveBackPlaces() {
	if jc.places > 0 {
		jc.run.trial.places.Release(int64(jc.places))
		jc.places = 0
	}
}

// endTrial completes the counts once all workers have left. The agent takes a trial's failures for left,
// because they have had only one attempt.
func (r *jobRun) endTrial(ctx context.Context) (JobSummary, error) {
	summary, failures := r.summary, r.trial.failures
	var stored []wire.JobFailure
	if summary.Counting || summary.Failed > 0 || len(failures) > 0 {
		status, err := r.job.Status(ctx)
		if err != nil {
			return summary, err
		}
		summary.JobProgress, stored = status.JobProgress, status.Failures
	}

	failures = slices.DeleteFunc(failures, func(own wire.JobFailure) bool {
		return slices.ContainsFunc(stored, func(f wire.JobFailure) bool { return f.Bucket == own.Bucket && f.Key == own.Key })
	})
	failed := min(int64(len(failures)), summary.Left)
	failures = append(failures, stored...)

	summary.Left -= failed
	summary.Failed += failed
	if summary.Failed == 0 {
		return summary, nil
	}
	return summary, &JobFailedError{Name: r.job.name, Failed: summary.Failed, Failures: failures[:min(len(failures), maxNamedFailures)]}
}
