package links

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
)

type closeCounter struct{ closed *atomic.Int32 }

func (c closeCounter) Close() error {
	c.closed.Add(1)
	return nil
}

func TestGuardBoundsTheCallsToAnOriginThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := guards{limit: time.Second}
		mount := make(chan struct{})
		var entered, closed atomic.Int32
		call := func(origin string) error {
			_, err := guarded(t.Context(), all.of(origin), func(context.Context, *hang.Watch) (io.Closer, error) {
				if origin == "nas" {
					entered.Add(1)
					<-mount
				}
				return closeCounter{&closed}, nil
			})
			return err
		}

		var callers sync.WaitGroup
		for range 3 * maxCalls {
			callers.Go(func() {
				if err := call("nas"); !errors.Is(err, wire.ErrUnavailable) {
					t.Errorf("got %v, want unavailable", err)
				}
			})
		}
		callers.Wait()

		all.forgetIdle()
		start := time.Now()
		if err := call("nas"); !errors.Is(err, wire.ErrUnavailable) || time.Since(start) > 0 || entered.Load() != maxCalls {
			t.Errorf("got %v after %v with %d blocked calls, want unavailable at once with %d", err, time.Since(start), entered.Load(), maxCalls)
		}
		if err := call("disk"); err != nil {
			t.Errorf("got %v for another origin", err)
		}

		close(mount)
		synctest.Wait()
		if err := call("nas"); err != nil || closed.Load() != maxCalls {
			t.Errorf("got %v and %d closed results after the mount's return, want %d", err, closed.Load(), maxCalls)
		}
	})
}

func TestGuardLetsASlowCallGoOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := guards{limit: time.Second}

		_, err := guarded(t.Context(), all.of("nas"), func(_ context.Context, w *hang.Watch) (int, error) {
			for range 10 {
				<-time.After(900 * time.Millisecond)
				w.Progress()
			}
			return 0, w.Aside(func() error {
				<-time.After(time.Minute)
				return nil
			})
		})
		if err != nil {
			t.Errorf("got %v, want the call's result", err)
		}
	})
}
