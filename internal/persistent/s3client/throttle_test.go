package s3client

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// heldServer answers a request when it is given a status.
type heldServer struct {
	statuses chan int
	active   atomic.Int64
}

func (s *heldServer) RoundTrip(r *http.Request) (*http.Response, error) {
	s.active.Add(1)
	defer s.active.Add(-1)

	select {
	case status := <-s.statuses:
		return &http.Response{StatusCode: status, Body: http.NoBody}, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

func (s *heldServer) answer(count, status int) {
	for range count {
		s.statuses <- status
		synctest.Wait()
	}
}

func send(ctx context.Context, t *throttle, method string) error {
	r, err := http.NewRequestWithContext(ctx, method, "http://s3.invalid/", nil)
	if err == nil {
		_, err = t.RoundTrip(r)
	}
	return err
}

func TestThrottleHalvesTheReadsAfterSlowDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &heldServer{statuses: make(chan int)}
		transport := newThrottle(server)
		for range 64 {
			go func() {
				for send(t.Context(), transport, http.MethodGet) == nil {
				}
			}()
		}

		want := func(count int64, when string) {
			t.Helper()
			synctest.Wait()
			if got := server.active.Load(); got != count {
				t.Errorf("got %d requests at once %s, want %d", got, when, count)
			}
		}

		want(64, "at first")
		server.answer(64, http.StatusServiceUnavailable)
		want(32, "after one round of refusals")
		server.answer(32, http.StatusTooManyRequests)
		want(16, "after another")
		server.answer(16+17, http.StatusOK)
		want(18, "after two rounds of successes")
		server.answer(100, http.StatusServiceUnavailable)
		want(minReads, "after many refusals")

		go send(t.Context(), transport, http.MethodPut)
		want(minReads+1, "with a write")

		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		if err := send(canceled, transport, http.MethodHead); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v for a canceled request that waits, want its context's error", err)
		}
	})
}
