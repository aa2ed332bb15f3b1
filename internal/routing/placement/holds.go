package placement

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// holdFor is how long a stopped camera waits for its move. The leader has given up by then.
	holdFor = moveTimeout + 2*time.Second
	// holdPoll is how often it looks whether it may start again.
	holdPoll = 100 * time.Millisecond
	// killedAfter is the time after the end of a camera's context by which its ffmpeg has got SIGKILL.
	killedAfter = wire.CameraKilledWithin + time.Second
)

// Holds keeps the cameras of one node stopped while the leader moves them. Raft alone cannot do
// that: a node with a full disk hears the leader, but learns of no move.
//
// It is safe for concurrent use. A nil *Holds never stops a camera.
type Holds struct {
	Node wire.NodeName
	View func() *state.View
	// CatchUp returns nil once View has all changes that were acknowledged before the call.
	CatchUp func(context.Context) error

	mu      sync.Mutex
	held    map[wire.SourceID]hold // guarded by mu
	running map[*cameraRun]bool    // guarded by mu
}

type hold struct {
	modifyIndex uint64 // of the mapping that the camera is leaving
	since       time.Time
}

// cameraRun is one call of a camera's function.
type cameraRun struct {
	source  wire.SourceID
	cancel  context.CancelFunc
	done    chan struct{}
	stopped time.Time // guarded by Holds.mu: when it was first told to stop
}

// Run calls camera until ctx ends. It ends that call when the leader stops the camera, and makes
// another if the camera stays after all. camera must return only after its context has ended.
func (h *Holds) Run(ctx context.Context, source wire.SourceID, camera func(context.Context)) {
	if h == nil {
		camera(ctx)
		return
	}

	for ctx.Err() == nil {
		if current, isHeld := h.runUnlessHeld(ctx, source, camera); isHeld {
			h.await(ctx, source, current)
		}
	}
}

func (h *Holds) runUnlessHeld(ctx context.Context, source wire.SourceID, camera func(context.Context)) (_ hold, isHeld bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	run := &cameraRun{source: source, cancel: cancel, done: make(chan struct{})}

	h.mu.Lock()
	if current, isHeld := h.held[source]; isHeld {
		h.mu.Unlock()
		return current, true
	}
	if h.running == nil {
		h.running = map[*cameraRun]bool{}
	}
	h.running[run] = true
	h.mu.Unlock()

	defer func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.running, run)
		close(run.done)
	}()
	camera(ctx)
	return hold{}, false
}

// await ends a hold when this node knows that the camera stays. Time alone never ends it.
func (h *Holds) await(ctx context.Context, source wire.SourceID, current hold) {
	for retry.Sleep(ctx, holdPoll) {
		isOver := current.isOutdated(h.View(), source) || (time.Since(current.since) >= holdFor && h.catchesUp(ctx))
		if !isOver {
			continue
		}

		v := h.View()
		if row, found := v.Ingestion(source); found && v.CameraNode(row) == h.Node {
			break
		}
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if ctx.Err() == nil && h.held[source] == current {
		delete(h.held, source)
	}
}

func (h *Holds) catchesUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return h.CatchUp(ctx) == nil
}

// isOutdated reports whether a view shows that the mapping has changed. The move has then been
// made, or will be refused.
func (h hold) isOutdated(v *state.View, source wire.SourceID) bool {
	mappings := v.MappingsOf(source)
	return v.Index() >= h.modifyIndex && (len(mappings) == 0 || mappings[0].ModifyIndex > h.modifyIndex)
}

// stop holds a camera, and returns nil when it no longer runs. While the disk hangs, a killed ffmpeg may
// not vanish, and its last segment cannot be closed. But it never runs again, so that is not awaited.
func (h *Holds) stop(ctx context.Context, order stopOrder, diskHangs bool) error {
	h.mu.Lock()
	if h.held == nil {
		h.held = map[wire.SourceID]hold{}
	}
	h.held[order.Source] = hold{max(order.ModifyIndex, h.held[order.Source].modifyIndex), time.Now()}

	var ending []*cameraRun
	var untilKilled time.Duration
	for run := range h.running {
		if run.source == order.Source {
			run.cancel()
			run.stopped = cmp.Or(run.stopped, time.Now())
			untilKilled = max(untilKilled, killedAfter-time.Since(run.stopped))
			ending = append(ending, run)
		}
	}
	h.mu.Unlock()

	var killed <-chan time.Time
	if diskHangs {
		killed = time.After(untilKilled)
	}

	for _, run := range ending {
		select {
		case <-run.done:
		case <-killed:
			return nil
		case <-ctx.Done():
			return wire.Errorf(wire.CodeTimeout, "its camera has not stopped on node %s yet", h.Node)
		}
	}
	return nil
}

// prune forgets the cameras whose move a view shows, and returns those that are still held.
func (h *Holds) prune(v *state.View) map[wire.SourceID]bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	held := map[wire.SourceID]bool{}
	for source, current := range h.held {
		if current.isOutdated(v, source) {
			delete(h.held, source)
		} else {
			held[source] = true
		}
	}
	return held
}
