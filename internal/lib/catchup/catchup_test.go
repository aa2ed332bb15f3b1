package catchup

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// These tests run on synctest's clock.

func TestWaitSeesEarlierChangesWithFewRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var committed, applied, requests atomic.Int64
		l := New(func(context.Context) error {
			requests.Add(1)
			index := committed.Load()
			<-time.After(3 * time.Millisecond)
			applied.Store(index)
			return nil
		})
		var callers sync.WaitGroup
		for range 2000 {
			<-time.After(100 * time.Microsecond)
			callers.Go(func() {
				index := committed.Add(1)
				if l.Wait(t.Context()); applied.Load() < index {
					t.Errorf("Wait returned at %d, before %d", applied.Load(), index)
				}
			})
		}
		callers.Wait()
		if n := requests.Load(); n > 22 {
			t.Errorf("2000 callers in 200 ms caused %d requests", n)
		}
	})
}

func TestWaitEndsWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
		var callers sync.WaitGroup
		for range 50 {
			<-time.After(timeout / 10)
			callers.Go(func() {
				start := time.Now()
				if l.Wait(t.Context()); time.Since(start) > timeout+minInterval {
					t.Errorf("Wait took %v", time.Since(start))
				}
			})
		}
		callers.Wait()
	})
}

func TestWaitSurvivesCancellationOfFirstCaller(t *testing.T) {
	ctx, leave := context.WithCancel(t.Context())
	var err error
	New(func(shared context.Context) error { leave(); err = shared.Err(); return err }).Wait(ctx)
	if err != nil {
		t.Errorf("the request that others share ended with its caller: %v", err)
	}
}
