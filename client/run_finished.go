package client

import (
	"cmp"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// FinishedFrame is a frame of a run that each awaited group has acknowledged or given up.
type FinishedFrame struct {
	// Index counts the frames that were put before it.
	Index int64
	// Failures has an entry for each group that has given it up.
	Failures []wire.FailedFrame
}

// openFrame is a stored frame that RunOptions.Finished has not had yet.
type openFrame struct {
	index int64
	name  string
}

// window returns the number of unfinished frames at which Put pauses.
func (r *Run) window() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return int64(cmp.Or(r.state.Window, r.opts.Window, wire.RunWindow))
}

// Lead returns how many frames a run with a Job puts at most that RunOptions.Finished has not had.
// It is the window plus half of it, or plus 36 if that is more.
func (r *Run) Lead() int64 {
	window := r.window()
	return window + max(runLead-wire.RunWindow, window/2)
}

// AwaitFinished blocks until RunOptions.Finished has had the frame with an index, or until a loss
// keeps it from learning of further frames. Only the goroutine that calls Put may call it.
//
// Errors: those of Put.
func (r *Run) AwaitFinished(index int64) error {
	p := &r.progress
	err := r.reportUntil(func() bool {
		_, isOpen := slices.BinarySearchFunc(p.open, index, func(f openFrame, index int64) int { return cmp.Compare(f.index, index) })
		return index >= r.sent || (index < p.listed && !isOpen)
	})
	if err != nil {
		return cmp.Or(r.Abort(err), error(errRunComplete))
	}
	return nil
}

// awaitReported returns when RunOptions.Finished has had n frames.
func (r *Run) awaitReported(n int64) error {
	isEnough := func() bool { return r.progress.reported.Load() >= n }
	if isEnough() {
		return nil
	}
	return r.reportUntil(isEnough)
}

// reportUntil reports finished frames until a condition holds, which it checks under progress.mu.
// It gives up while the agent cannot tell which frames are finished.
func (r *Run) reportUntil(holds func() bool) error {
	p := &r.progress
	isOver := func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return r.opts.Finished == nil || p.isUnknown || holds()
	}

	pause := retry.NewBackoff(2*time.Millisecond, 100*time.Millisecond)
	for isFirst := true; !isOver(); isFirst = false {
		if !isFirst && !retry.Sleep(r.ctx, pause.NextBackOff()) {
			return r.ctx.Err()
		}
		if err := r.reportFinished(); err != nil {
			return err
		}
	}
	return nil
}

// followFinished reports finished frames each second until the run ends.
func (r *Run) followFinished() {
	for retry.Sleep(r.ctx, runHeartbeat) {
		if err := r.reportFinished(); err != nil {
			r.stop(err)
		}
	}
}

// reportFinished passes the frames that were finished since its last call to RunOptions.Finished.
func (r *Run) reportFinished() error {
	p := &r.progress
	p.mu.Lock()
	defer p.mu.Unlock()

	now, err := r.askProgressLocked()
	if err != nil {
		return err
	}

	p.isUnknown = now == nil || now.Missed
	if p.isUnknown {
		return r.opts.Finished(nil)
	}
	return r.reportLocked(now)
}

// reportRest reports the frames that are still open after the end, if their results are known.
func (r *Run) reportRest(isComplete bool) error {
	r.mu.Lock()
	last := r.state
	r.mu.Unlock()

	if isComplete {
		last.Progress = &wire.RunProgress{}
	} else if last.State != wire.RunEnded || last.Progress == nil || last.Progress.Missed {
		return nil
	}

	p := &r.progress
	p.mu.Lock()
	defer p.mu.Unlock()

	p.settled.Lock()
	p.listStoredLocked()
	p.settled.Unlock()
	return r.reportLocked(last.Progress)
}

// listStoredLocked moves the newly stored frames to the open ones. It needs both locks.
func (p *runProgress) listStoredLocked() {
	for _, name := range p.names {
		p.open = append(p.open, openFrame{p.listed, name})
		p.listed++
	}
	p.names = p.names[:0]
}

// askProgressLocked returns the state of the open frames, or nil if the agent cannot tell.
func (r *Run) askProgressLocked() (*wire.RunProgress, error) {
	p := &r.progress
	p.settled.Lock()
	defer p.settled.Unlock()

	p.listStoredLocked()
	if len(p.open) == 0 {
		return &wire.RunProgress{}, r.ctx.Err()
	}

	now, err := r.ask(0, func(in *wire.UpdateRun) {
		in.Progress = true
		if in.NameFailures {
			in.Noted = p.noted
		}
	})
	return now.Progress, err
}

// reportLocked passes on the open frames that are not unfinished.
func (r *Run) reportLocked(now *wire.RunProgress) error {
	p := &r.progress
	isUnfinished := make(map[string]bool, len(now.Unfinished))
	for _, name := range now.Unfinished {
		isUnfinished[name] = true
	}

	// A failure is not noted while another group works on the frame, so the agent repeats it.
	failures := map[string][]wire.FailedFrame{}
	p.noted = nil
	for _, f := range now.Failed {
		failures[f.Frame] = append(failures[f.Frame], f)
		if !isUnfinished[f.Frame] && len(p.noted) < wire.MaxRunWindow {
			p.noted = append(p.noted, f.Frame)
		}
	}

	var finished []FinishedFrame
	rest := p.open[:0]
	for _, f := range p.open {
		if isUnfinished[f.name] {
			rest = append(rest, f)
		} else {
			finished = append(finished, FinishedFrame{f.index, failures[f.name]})
		}
	}
	p.open = rest

	if err := r.opts.Finished(finished); err != nil {
		return err
	}
	p.reported.Add(int64(len(finished)))
	return nil
}
