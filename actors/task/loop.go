package task

import (
	"context"
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/framedb/framedb/internal/lib/crashlog"
)

// Loop is a function that runs as the only job of an actor, so that the supervisor restarts
// it after a panic.
type Loop struct {
	Part crashlog.Part
	// Run returns when its context has ended. Two calls never overlap.
	Run func(context.Context)

	turn sync.Mutex // held during Run, which may outlive its actor
}

// Spawn starts the loop as a child of the actor of c. It ends with ctx, and running counts it.
func (l *Loop) Spawn(ctx context.Context, c actor.Context, running *sync.WaitGroup) {
	Spawn(c, l.Part, func() actor.Actor { return &loopActor{loop: l, ctx: ctx, running: running} })
}

type loopActor struct {
	loop    *Loop
	ctx     context.Context
	running *sync.WaitGroup
	jobs    *Jobs
}

func (a *loopActor) Receive(c actor.Context) {
	a.jobs.Receive(c)
	if _, started := c.Message().(*actor.Started); started {
		a.jobs = Start(a.ctx, c, a.running)
		a.jobs.Go(func(ctx context.Context) {
			a.loop.turn.Lock()
			defer a.loop.turn.Unlock()
			a.loop.Run(ctx)
		})
	}
}
