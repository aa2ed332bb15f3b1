package jobs

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/wire"
)

func TestBacklogsCountATenthOfTheTimeHoweverOftenTheyAreAsked(t *testing.T) {
	const asking = 10 * time.Minute

	for _, took := range []time.Duration{time.Millisecond, 3 * time.Second, 20 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			var b backlogs
			var counts atomic.Int64
			var all sync.WaitGroup
			ask := func() (Backlog, error) {
				return b.get(t.Context(), backlogKey{}, func(done func(Backlog, error)) {
					all.Go(func() {
						n := counts.Add(1)
						<-time.After(took)
						done(Backlog{Left: n}, nil)
					})
				})
			}

			start := time.Now()
			for range 5 {
				all.Go(func() {
					for ; time.Since(start) < asking; <-time.After(time.Second) {
						asked := time.Now()
						got, err := ask()

						isFirst := time.Since(start) <= took && errors.Is(err, wire.ErrUnavailable)
						if time.Since(asked) > backlogPatience || (!isFirst && (err != nil || got.Left < max(counts.Load()-1, 1))) {
							t.Errorf("got %+v and %v after %v, want the latest count in time", got, err, time.Since(asked))
						}
					}
				})
			}
			all.Wait()

			period := took + max(backlogRest, backlogRestFactor*took)
			if got := counts.Load(); got > int64(asking/period)+1 || got < int64(asking/(period+time.Second)) {
				t.Errorf("got %d counts of %v, want one in %v", got, took, period)
			}
		})
	}
}

func TestBacklogsForgetAnUnknownJob(t *testing.T) {
	var b backlogs
	_, err := b.get(t.Context(), backlogKey{}, func(done func(Backlog, error)) { done(Backlog{}, errUnknownJob(ID{})) })

	if !errors.Is(err, wire.ErrNotFound) || len(b.byKey) > 0 {
		t.Errorf("got %v and %d entries, want ErrNotFound and none", err, len(b.byKey))
	}
}

func TestBacklogsForgetAFailedCountSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b backlogs
		key := backlogKey{scope: "failing"}
		b.enter(key)
		b.finish(key, 5*time.Minute, Backlog{}, wire.Errorf(wire.CodeUnavailable, "the mount is away"))

		<-time.After(maxBacklogErrorRest)
		b.enter(backlogKey{})
		if b.byKey[key] != nil {
			t.Errorf("got %+v after %v, want the failure forgotten", b.byKey[key], maxBacklogErrorRest)
		}
	})
}
