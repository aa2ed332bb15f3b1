package ingest

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// panicking is a log handler that panics.
type panicking struct{ slog.Handler }

func (panicking) Enabled(context.Context, slog.Level) bool  { return true }
func (panicking) Handle(context.Context, slog.Record) error { panic("injected") }
func (p panicking) WithAttrs([]slog.Attr) slog.Handler      { return p }

// A caller panics while it writes for another, whose batch has filled the pipeline.
func TestRedisDestinationUnblocksWritersAfterPanic(t *testing.T) {
	t.Parallel()
	cluster := frames.New(frames.Config{Password: redistest.Password, Logger: slog.New(panicking{})}, "c1", nil) // logs that it has no master
	defer cluster.Close()
	m := NewMemory(cluster)
	lane := frames.Lane{Frames: []frames.LaneFrame{entryOf(1).laneFrame(&Target{})}}
	other := &write{batch: lane, pairs: maxWritePairs, done: make(chan struct{})}
	m.waiting = []*write{other}
	if p := task.Catch(func() { m.Store(t.Context(), lane, frames.PutOptions{}) }); p == nil {
		t.Fatal("the panic does not reach the caller")
	}
	select {
	case <-other.done:
	default:
		t.Fatal("the other write still waits")
	}
	if !errors.Is(other.err, wire.ErrUnavailable) || len(m.slots) > 0 || len(m.waiting) > 0 {
		t.Errorf("the other write has %v; %d slots are taken and %d writes are queued", other.err, len(m.slots), len(m.waiting))
	}
}

// Groups take their reference only from a count that includes it, however long the frame
// has been in the spool.
func TestSpooledFramesKeepOriginalCounts(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	one, two := int64(1), int64(2)
	target := fx.target("rack-1")
	target.RefCount, target.Destination = &one, &gatedDestination{Destination: fx.memory, refuse: wire.Errorf(wire.CodeUnavailable, "it is down")}
	fx.routes.set(source, Settings{}, target)
	beforeGroups, ownCount := frame(source, 1), frame(source, 2)
	fx.take(durable, beforeGroups)

	target.RefCount, target.Groups = &two, true
	fx.routes.set(source, Settings{}, target)
	ownCount.Count = &one // the producer says that only the groups read this frame
	fx.take(durable, ownCount, frame(source, 3))

	target.Destination = fx.memory
	fx.routes.set(source, Settings{}, target)
	fx.idle()
	// The history has released the groups' reference to all but the last frame.
	if err := errors.Join(fx.checkStored(beforeGroups, "1"), fx.checkStored(frame(source, 3), "2")); err != nil {
		t.Error(err)
	}
	if n := fx.rdb().Exists(t.Context(), ownCount.Key.Count()).Val(); n != 0 {
		t.Error("a frame that only the groups read is left over")
	}
}
