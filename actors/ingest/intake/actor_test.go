package intake

import (
	"sync"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/framedb/framedb/actors/task"
)

// delivery is the context of one message. It panics if the actor starts a child.
type delivery struct {
	actor.Context
	message any
}

func (d delivery) Message() any                  { return d.message }
func (delivery) Self() *actor.PID                { return nil }
func (delivery) ActorSystem() *actor.ActorSystem { return &actor.ActorSystem{} }

func TestActorStartsNoChildWhileItStops(t *testing.T) {
	// The actor has no destinations to list, so a reconciliation panics.
	parent := &parentActor{jobs: task.Start(t.Context(), delivery{}, new(sync.WaitGroup))}
	reconciles := func() bool {
		return task.Catch(func() { parent.Receive(delivery{message: changed{}}) }) != nil
	}

	if !reconciles() {
		t.Fatal("got no reconciliation before the stop, want one")
	}
	parent.Receive(delivery{message: &actor.Stopping{}})
	if reconciles() {
		t.Error("got a reconciliation during the stop, want none")
	}
}
