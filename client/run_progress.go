package client

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// runLead is how many frames a run writes beyond what RunOptions.Progress has noted.
const runLead = 100

// runProgress follows which frames of a run are finished. Run.Done only counts them, and groups
// need not finish them in order.
type runProgress struct {
	// settled is held while a batch is stored, and while the agent is asked. So the agent compares
	// its frames with a count that is exact.
	settled sync.Mutex
	names   []string // guarded by settled: of the stored frames that follow the finished ones

	mu       sync.Mutex // held during a checkpoint
	finished int64      // guarded by mu

	// For RunOptions.Finished, which takes the frames out of names as they come:
	open      []openFrame // guarded by mu: the oldest first
	listed    int64       // guarded by mu: how many frames were ever in open
	noted     []string    // guarded by mu: the failures that the agent need not repeat
	isUnknown bool        // guarded by mu: the last answer did not tell which frames are finished
	reported  atomic.Int64
}

// followProgress makes a checkpoint each second until the run ends.
func (r *Run) followProgress() {
	for retry.Sleep(r.ctx, runHeartbeat) {
		if _, _, err := r.checkpoint(); err != nil {
			r.stop(err)
		}
	}
}

// awaitProgress returns when n frames are noted as finished, or when a frame was missed, so that
// they never will be.
func (r *Run) awaitProgress(n int64) error {
	if r.opts.Progress == nil || n <= r.noted.Load() {
		return nil
	}
	for pause := retry.NewBackoff(2*time.Millisecond, 100*time.Millisecond); ; {
		finished, missed, err := r.checkpoint()
		if missed { // ask again later, because an earlier run may turn out to be at fault
			r.noted.Store(n + runLead/4)
		}
		if err != nil || missed || finished >= n {
			return err
		}
		if !retry.Sleep(r.ctx, pause.NextBackOff()) {
			return r.ctx.Err()
		}
	}
}

// checkpoint passes the number of finished frames to RunOptions.Progress.
func (r *Run) checkpoint() (finished int64, missed bool, err error) {
	p := &r.progress
	p.mu.Lock()
	defer p.mu.Unlock()
	n, missed, err := r.takeFinished()
	if err != nil {
		return 0, false, err
	}
	p.finished += n
	if err = r.opts.Progress(p.finished); err == nil {
		r.noted.Store(p.finished)
	}
	return p.finished, missed, err
}

// takeFinished removes the names before the oldest unfinished frame, and returns their number.
func (r *Run) takeFinished() (n int64, missed bool, err error) {
	p := &r.progress
	p.settled.Lock()
	defer p.settled.Unlock()
	if len(p.names) == 0 {
		return 0, false, r.ctx.Err()
	}
	now, err := r.ask(0, func(in *wire.UpdateRun) { in.Progress = true })
	if err != nil || now.Progress == nil || now.Progress.Missed {
		return 0, err == nil, err
	}
	first := slices.IndexFunc(p.names, func(name string) bool { return slices.Contains(now.Progress.Unfinished, name) })
	if first < 0 {
		first = len(p.names)
	}
	p.names = p.names[first:]
	return int64(first), false, nil
}
