package backup

import (
	"context"
	"sync"
	"time"
)

// Every touchInterval, a run writes its heartbeat and reads the marks, which list the pieces
// that sweeps will delete. A mark exists for at least Grace, so a run that reads more
// often sees every mark. The run then avoids the marked pieces. If it already uses one of
// them, the run is spoiled and must start again. The sum of maxGap and headTimeout is well
// below Grace.
const (
	touchInterval = 5 * time.Minute
	maxGap        = 20 * time.Minute
)

// guard keeps a run from using pieces that a sweep will delete.
type guard struct {
	run *backupRun

	mu          sync.Mutex
	read        time.Time // when the last reading of marks began
	invalidated bool
}

// start runs the heartbeat and the checks in a goroutine. stop ends it and waits for it.
// The returned context is canceled when the run is spoiled.
func (g *guard) start(ctx context.Context) (_ context.Context, stop func()) {
	run, cancel := context.WithCancelCause(ctx)
	end := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(touchInterval)
		defer tick.Stop()
		for {
			select {
			case <-end:
				return
			case <-tick.C:
			}
			err := g.run.location.touch(run, g.run.run, g.run.opts.Name)
			if err == nil {
				err = g.check(run)
			}
			if err == errInvalidated {
				cancel(err)
				return
			}
			if err != nil {
				g.run.repo.log.Warn("backup heartbeat failed; will retry", "backup", g.run.opts.Name, "error", err)
			}
		}
	})
	return run, func() { close(end); wg.Wait(); cancel(nil) }
}

// check reads the marks and removes the marked pieces from the index.
//
// Errors: errInvalidated.
func (g *guard) check(ctx context.Context) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	start := time.Now()
	marked, err := g.run.location.marked(ctx)
	if err != nil {
		return err
	}
	g.invalidated = g.run.index.drop(marked) || g.invalidated || mayHaveMissedMark(g.read, start)
	g.read = start
	if g.invalidated {
		return errInvalidated
	}
	return nil
}

// mayHaveMissedMark reports whether a mark may have come and gone between two readings. It also uses
// the wall clock, because the monotonic one stops during suspend.
func mayHaveMissedMark(last, now time.Time) bool {
	return max(now.Sub(last), now.Round(0).Sub(last.Round(0))) > maxGap
}
