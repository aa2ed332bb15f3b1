package lag

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaiterTellsLagFromLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWaiter(Limit)
		const old, fresh, never = time.Hour, time.Second, time.Hour

		for _, c := range []struct {
			name             string
			pause, age, lag  time.Duration
			shortest, latest time.Duration
		}{
			{"a key that appears", 0, old, 3 * time.Second, 3 * time.Second, 5 * time.Second},
			{"a lost key", 0, old, never, Limit, Limit + 2*time.Second},
			{"the next lost key", 0, old, never, 0, 0},
			{"a fresh key beside lost ones", 0, fresh, 3 * time.Second, 3 * time.Second, 5 * time.Second},
			{"an old key, long after a loss", trustFor, old, 3 * time.Second, 3 * time.Second, 5 * time.Second},
		} {
			<-time.After(c.pause)
			start := time.Now()
			err := w.Await(t.Context(), start.Add(-c.age), func() bool { return time.Since(start) < c.lag })

			if took := time.Since(start); err != nil || took < c.shortest || took > c.latest {
				t.Errorf("%s: got %v after %v, want nil after %v to %v", c.name, err, took, c.shortest, c.latest)
			}
		}
	})
}

func TestWaiterGivesNoVerdictWhenItsCallerLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWaiter(Limit)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		if err := w.Await(ctx, time.Time{}, func() bool { return true }); err == nil || w.hasJustLost() {
			t.Errorf("got %v and the loss %v, want the context's error and no loss", err, w.hasJustLost())
		}
	})
}
