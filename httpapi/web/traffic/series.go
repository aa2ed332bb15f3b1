package traffic

import (
	"context"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Series counts one operation of one API on one instance. A nil Series counts nothing.
type Series struct {
	requests, clientErrors, serverErrors prometheus.Counter
	received, sent                       prometheus.Counter
	seconds                              prometheus.Observer
	sums                                 *sums
}

// AddReceived counts bytes of an upload. Callers count each piece, so a long transfer has a steady rate.
func (s *Series) AddReceived(bytes int) {
	if s != nil {
		s.received.Add(float64(bytes))
		s.sums.received.Add(int64(bytes))
	}
}

// AddSent is like AddReceived, for a download.
func (s *Series) AddSent(bytes int) {
	if s != nil {
		s.sent.Add(float64(bytes))
		s.sums.sent.Add(int64(bytes))
	}
}

// Outcome says how a handler has ended. The status alone does not, because a download can fail after its 200.
type Outcome int

const (
	// Answered is the outcome of a handler that has returned no error.
	Answered Outcome = iota
	failed
	// Abandoned is the outcome of a request that its client has given up.
	Abandoned
)

// Failed returns the outcome of a handler that has returned an error. ctx is the request's context.
// Call it before the error is sent, because a client may disconnect when it reads the error.
func Failed(ctx context.Context) Outcome {
	if ctx.Err() != nil {
		return Abandoned
	}
	return failed
}

// Finish counts a request that has ended.
func (s *Series) Finish(outcome Outcome, status int, elapsed time.Duration) {
	if s == nil {
		return
	}

	s.requests.Inc()
	s.sums.requests.Add(1)
	s.seconds.Observe(elapsed.Seconds())

	switch {
	case status < http.StatusBadRequest && outcome == Answered:
	case isClientFault(status) || outcome == Abandoned:
		s.clientErrors.Inc()
	default:
		s.serverErrors.Inc()
	}
}

// isClientFault makes two exceptions to HTTP's classes. An overloaded agent answers 429, and
// S3 clients get 501 when they probe for features.
func isClientFault(status int) bool {
	return (status/100 == 4 && status != http.StatusTooManyRequests) || status == http.StatusNotImplemented
}
