package session

import (
	"fmt"
	"time"

	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/schedule"
)

// watch takes the running items away from a worker that exceeds its timeout.
type watch struct {
	running []*lease // of the latest start
	timer   *time.Timer
	// generation tells a timer that has fired too late from the current one.
	generation int
	// hanging has the IDs that have timed out, until the worker's function returns.
	hanging []uint64
}

func (w *watch) stop() {
	w.generation++
	if w.timer != nil {
		w.timer.Stop()
	}
}

func (se *session) restartWatchLocked() {
	se.watch.stop()
	if se.hello.TimeoutMS == 0 || len(se.watch.running) == 0 || se.isEnding {
		return
	}

	each := time.Duration(se.hello.TimeoutMS) * time.Millisecond
	generation := se.watch.generation
	limit := time.Duration(min(float64(each)*float64(len(se.watch.running)), float64(maxTimeout)))
	se.watch.timer = time.AfterFunc(limit, func() { se.timeOut(generation, each) })
}

// unwatched runs f, which keeps the reader waiting. The worker's answer may be stuck behind that
// for no fault of its own, so the timeout begins again afterwards.
func (se *session) unwatched(f func()) {
	se.mu.Lock()
	se.watch.stop()
	se.mu.Unlock()

	f()

	se.mu.Lock()
	defer se.mu.Unlock()
	se.restartWatchLocked()
}

func (se *session) timeOut(generation int, limit time.Duration) {
	se.mu.Lock()
	defer se.mu.Unlock()
	if generation != se.watch.generation {
		return
	}

	for _, l := range se.watch.running {
		if l.isRunning && se.leases[l.id] == l {
			se.watch.hanging = append(se.watch.hanging, l.id)
		}
	}
	if se.watch.hanging == nil {
		return
	}

	for _, l := range se.leases {
		if !l.isAnswered {
			se.revokeLocked(l)
		}
	}
	se.job.Count(AttemptTimedOut)
	se.reportLocked(notes.Note{Kind: notes.TimeOut, Cause: schedule.Cause{Message: fmt.Sprintf("it took longer than the timeout of %v", limit)}})
}
