package client

import (
	"strings"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

// count notes a stored frame, unless it is a duplicate with a key or an ID of the caller. It reports
// whether it did. A duplicate with an ID of the run is one that a retry has found.
func (r *Run) count(f ingest.Frame, result ingest.Result) bool {
	result.Duplicate = result.Duplicate && !strings.HasPrefix(string(f.ID), string(r.framePrefix()))
	if !result.Duplicate {
		r.addStored(1, 0)
	}
	if r.opts.Each != nil {
		r.opts.Each(result)
	}
	return !result.Duplicate
}

// countDuplicates notes the n frames of a batch that count has left out. Each was stored either before
// the run or by an earlier attempt of this batch, and only Redis knows which. No frame may be on its way.
func (r *Run) countDuplicates(n int64) error {
	if n == 0 {
		return nil
	}
	now, err := r.ask(0, func(*wire.UpdateRun) {})
	if err != nil {
		return err
	}

	var own int64
	if now.Announced != nil {
		r.mu.Lock()
		uncounted := *now.Announced + r.lost - r.request.Frames
		r.mu.Unlock()
		own = min(uncounted, n) // the rest is from other writers
	}
	r.addStored(own, n-own)
	return nil
}

// noteLoss compares the frames that a request has counted with those that Redis has.
func (r *Run) noteLoss(in wire.UpdateRun, now wire.Run) {
	if now.Announced == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lost = max(r.lost, in.Frames-*now.Announced)
}

// addStored counts frames of the run and frames from before it, and wakes Put.
func (r *Run) addStored(own, earlier int64) {
	r.mu.Lock()
	r.request.Frames += own
	r.skipped += earlier
	r.mu.Unlock()

	select {
	case r.stored <- struct{}{}:
	default:
	}
}
