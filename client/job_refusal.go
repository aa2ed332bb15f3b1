package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/internal/rate"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

// RefusedError is what a job's function returns, also wrapped, when an API has refused its call for now. That
// is no attempt of the object, for at most [JobOptions.MaxOutage], and the run slows down until refusals are rare.
type RefusedError struct {
	// RetryAfter is how long the API has asked to wait, or 0.
	RetryAfter time.Duration
	// Err is the API's own error. It may be nil.
	Err error
}

// Error returns the text of Err.
func (e *RefusedError) Error() string {
	if e.Err == nil {
		return "the call was refused"
	}
	return e.Err.Error()
}

// Unwrap returns Err.
func (e *RefusedError) Unwrap() error { return e.Err }

// statusOverloaded is what Anthropic's API sends instead of 503.
const statusOverloaded = 529

// RefusalOf returns a *[RefusedError] for a response with the status 429, 503 or 529, or with another error and the
// header Retry-After. Otherwise it returns nil.
func RefusalOf(res *http.Response) error {
	after := strings.TrimSpace(res.Header.Get("Retry-After"))
	isRefusal := res.StatusCode == http.StatusTooManyRequests || res.StatusCode == http.StatusServiceUnavailable ||
		res.StatusCode == statusOverloaded
	if !isRefusal && (after == "" || res.StatusCode < http.StatusBadRequest) {
		return nil
	}

	refusal := &RefusedError{Err: fmt.Errorf("the call was refused with the status %d", res.StatusCode)}
	if seconds, err := strconv.ParseFloat(after, 64); err == nil && seconds > 0 {
		refusal.RetryAfter = time.Duration(min(seconds, math.MaxInt32) * float64(time.Second))
	} else if date, err := http.ParseTime(after); err == nil {
		refusal.RetryAfter = max(time.Until(date), 0)
	}
	return refusal
}

func (r *jobRun) maxOutage() time.Duration { return cmp.Or(r.opts.MaxOutage, rate.DefaultMaxOutage) }

// nameInJob is the same for all items of an object.
func (it *JobItem) nameInJob() string { return string(it.Bucket) + "/" + string(it.stored) }

// awaitPermit waits until the rate allows a call. The permit ends with the call's context at the latest,
// because a call that has timed out may hang.
func (jc *jobConn) awaitPermit(call *jobCall) (release func(), err error) {
	names := make([]string, len(call.items))
	for i, item := range call.items {
		names[i] = item.nameInJob()
	}

	permit, err := jc.run.limiter.Acquire(call.ctx, names, jc.blameNothing)
	if err != nil {
		return nil, err
	}

	call.permit = permit
	stop := context.AfterFunc(call.ctx, permit.Release)
	return func() {
		stop()
		permit.Release()
	}, nil
}

// blameNothing tells the agent that nothing runs, so that waiting does not count towards a timeout.
func (jc *jobConn) blameNothing() { jc.send(&jobwire.Message{Op: jobwire.OpStart}) }

// noteOutcome tells the limiter of a call's first outcome. Only its result's reader shows that of a command.
func (jc *jobConn) noteOutcome(call *jobCall, err error) {
	permit := call.permit
	if permit == nil {
		return
	}
	call.permit = nil

	refusal, isRefusal := errors.AsType[*RefusedError](err)
	switch {
	case err == nil:
		permit.Succeed()
	case isRefusal:
		call.isExcused = permit.Refuse(refusal.RetryAfter)
	case call.ctx.Err() == nil:
		kind, _, _ := strings.Cut(err.Error(), ":")
		permit.Fail(fmt.Sprintf("%.100s", kind))
	}

	if call.isExcused && !jc.run.wasRefused.Swap(true) {
		jc.run.warn(fmt.Sprintf("a call was refused, so it is repeated later, and the job slows down if that is frequent: %.500v", err))
	}
}
