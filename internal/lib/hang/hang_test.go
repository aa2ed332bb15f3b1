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

type file struct{ isClosed bool }

func (f *file) Close() error {
	f.isClosed = true
	return nil
}

func TestGuardClosesALateResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, disk, late := Guard{Limit: time.Second}, make(chan struct{}), new(file)

		_, err := g.Call(t.Context(), func(context.Context, *Watch) (*file, error) {
			<-disk
			return late, nil
		})
		close(disk)
		synctest.Wait()

		if err != ErrStalled || !late.isClosed {
			t.Errorf("got %v, and that the result is closed: %v; want %v and true", err, late.isClosed, ErrStalled)
		}
	})
}

func TestWatchCountsOnlyTheWaitForTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, disk := Guard{Limit: time.Second}, make(chan struct{})
		defer close(disk)
		began := time.Now()

		_, err := g.Call(t.Context(), func(_ context.Context, w *Watch) (any, error) {
			w.Aside(func() error {
				<-time.After(time.Minute)
				return nil
			})
			return <-disk, nil
		})

		if got, want := time.Since(began), time.Minute+g.Limit; err != ErrStalled || got != want {
			t.Errorf("got %v after %v, want %v after %v", err, got, ErrStalled, want)
		}
	})
}
