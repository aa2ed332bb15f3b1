package intake

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/internal/test/testkit"
)

// manualRestarts passes each crashed actor to the test.
type manualRestarts chan crashedActor

type crashedActor struct {
	pid    *actor.PID
	parent actor.Supervisor
}

func (m manualRestarts) HandleFailure(_ *actor.ActorSystem, parent actor.Supervisor, child *actor.PID, _ *actor.RestartStatistics, _, _ any) {
	m <- crashedActor{child, parent}
}

// The fixture has no object store, so a write to a persistent instance panics. It does so before
// the actors have started.
func TestDestinationIsUnavailableUntilItsActorRestarts(t *testing.T) {
	fx := newFixture(t)
	d := fx.destinations.persistent(fx.state.View(), "archive")
	lane := frames.Lane{Frames: []frames.LaneFrame{{Pairs: []frames.Pair{{Key: "cam?0?0__1__8x8", Value: []byte("data")}}}}}
	if _, err := d.Store(t.Context(), lane, frames.PutOptions{}); !errors.Is(err, wire.ErrUnavailable) {
		t.Fatalf("a write that panics: %v", err)
	}

	system := actor.NewActorSystem(actor.WithDeadLetterThrottleInterval(time.Millisecond),
		actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	defer system.Shutdown()
	var running sync.WaitGroup
	defer running.Wait()
	restarts := make(manualRestarts, 1)
	parent := system.Root.Spawn(actor.PropsFromProducer(func() actor.Actor { return fx.Actor(context.Background(), &running) }, actor.WithSupervisor(restarts)))
	defer func() { system.Root.StopFuture(parent).Wait() }()

	crashed := <-restarts
	if part, item := task.Identify(crashed.pid); part != crashlog.Ingest || item.Storage != "archive" {
		t.Errorf("the %s of %v has crashed", part, item)
	}
	storeNothing := func() error {
		_, err := d.Store(t.Context(), frames.Lane{}, frames.PutOptions{})
		return err
	}
	if err := storeNothing(); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("before the restart: %v", err)
	}
	crashed.parent.RestartChildren(crashed.pid)
	testkit.Until(t, "the destination is available", storeNothing)
}
