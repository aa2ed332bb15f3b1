package hang

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestGuardHangsOnlyUntilTheCallReturns(t *testing.T) {
	for _, canInterrupt := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g, disk := Guard{Limit: time.Second, CanInterrupt: canInterrupt}, make(chan struct{})

			if err := g.Do(t.Context(), func() { <-disk }); err != ErrStalled || g.Hangs() == canInterrupt {
				t.Errorf("got %v, and that it hangs: %v; want %v and %v", err, g.Hangs(), ErrStalled, !canInterrupt)
			}

			close(disk)
			synctest.Wait()
			if g.Hangs() {
				t.Error("got a guard that hangs after the call has returned, want one that does not")
			}
		})
	}
}

func TestGuardWatchesACallWhoseCallerHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, disk := Guard{Limit: time.Second}, make(chan struct{})
		defer close(disk)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()

		if err := g.Do(ctx, func() { <-disk }); err != context.Canceled || g.Hangs() {
			t.Errorf("got %v, and that it hangs: %v; want %v and false", err, g.Hangs(), context.Canceled)
		}

		<-time.After(2 * g.Limit)
		if !g.Hangs() {
			t.Error("got a guard that does not hang after its limit, want one that does")
		}
	})
}
