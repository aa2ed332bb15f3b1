package intake

import (
	"context"
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/internal/lib/crashlog"
)

// Actor returns the actor that has one child for each destination in use; see
// actors.Config.Ingest. Frames are written whether or not it runs, but only it restarts a
// destination after a panic. Its jobs end with ctx, and running counts them.
func (i *Intake) Actor(ctx context.Context, running *sync.WaitGroup) actor.Actor {
	return &parentActor{ctx: ctx, running: running, all: i.destinations, children: map[*destination]*actor.PID{}}
}

// parentActor keeps its children in line with the destinations.
type parentActor struct {
	ctx      context.Context
	running  *sync.WaitGroup
	all      *destinations
	jobs     *task.Jobs
	children map[*destination]*actor.PID
}

// changed reports that a destination was added or removed.
type changed struct{}

func (changed) IgnoreDeadLetterLogging() {}

func (p *parentActor) Receive(c actor.Context) {
	p.jobs.Receive(c)
	switch c.Message().(type) {
	case *actor.Started:
		p.jobs = task.Start(p.ctx, c, p.running)
		root, self := c.ActorSystem().Root, c.Self()
		p.jobs.Go(func(ctx context.Context) {
			for {
				root.Send(self, changed{})
				select {
				case <-p.all.changed:
				case <-ctx.Done():
					return
				}
			}
		})
	case changed:
		// A stop overtakes queued messages. Nobody would stop a child that starts after it.
		if p.jobs.Context().Err() == nil {
			p.reconcile(c)
		}
	}
}

func (p *parentActor) reconcile(c actor.Context) {
	wanted := p.all.list()
	for d, pid := range p.children {
		if _, ok := wanted[d]; !ok {
			c.Stop(pid)
			delete(p.children, d)
		}
	}
	for d, item := range wanted {
		if p.children[d] == nil {
			props := actor.PropsFromProducer(func() actor.Actor { return &destinationActor{ctx: p.ctx, running: p.running, destination: d} })
			p.children[d] = c.SpawnPrefix(props, task.Name(crashlog.Ingest, item))
		}
	}
}

// destinationActor crashes when its destination panics, and revives it when it starts.
type destinationActor struct {
	ctx         context.Context
	running     *sync.WaitGroup
	destination *destination
	jobs        *task.Jobs
}

func (a *destinationActor) Receive(c actor.Context) {
	a.jobs.Receive(c)
	if _, starts := c.Message().(*actor.Started); !starts {
		return
	}
	a.destination.restart()
	a.jobs = task.Start(a.ctx, c, a.running)
	a.jobs.Go(func(ctx context.Context) {
		select {
		case p := <-a.destination.crashed:
			panic(p)
		case <-ctx.Done():
		}
	})
}
