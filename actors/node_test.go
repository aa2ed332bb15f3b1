package actors

import (
	"context"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/framedb/framedb/actors/task"
)

// delivery is the context of one message. Any other use of it panics.
type delivery struct {
	actor.Context
	message any
}

func (d delivery) Message() any { return d.message }

func TestNodeStartsNoChildWhileItStops(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	n, done := newNode(ctx, nil, nil, nil), make(chan struct{})
	if task.Catch(func() { n.Receive(delivery{message: reconcile{done: done}}) }) != nil {
		t.Fatal("got a reconciliation, want none")
	}

	select {
	case <-done:
	default:
		t.Error("got no answer to the request, want one")
	}
}
