// Package task runs goroutines whose panic reaches their owner, an actor or a connection,
// instead of ending the agent.
package task

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"golang.org/x/sync/errgroup"
)

// Group is like a sync.WaitGroup, but Wait raises the first panic of its goroutines again.
// The zero value is ready for use.
type Group struct {
	running errgroup.Group
	first   atomic.Pointer[Panic]
	cancel  context.CancelFunc // nil for the zero value
}

// WithCancel returns a Group that calls cancel when one of its goroutines panics, so that
// the others end.
func WithCancel(cancel context.CancelFunc) *Group { return &Group{cancel: cancel} }

// SetLimit makes Go block while n goroutines run. Call it before Go.
func (g *Group) SetLimit(n int) { g.running.SetLimit(n) }

// Go calls f in a new goroutine.
func (g *Group) Go(f func()) {
	g.running.Go(func() error {
		if p := Catch(f); p != nil && g.first.CompareAndSwap(nil, p) && g.cancel != nil {
			g.cancel()
		}
		return nil
	})
}

// Wait waits for all goroutines. If one has panicked, Wait then panics with its *Panic.
func (g *Group) Wait() {
	g.running.Wait()
	if p := g.first.Load(); p != nil {
		panic(p)
	}
}

// Run calls the functions concurrently and waits for them. When one panics, Run cancels the
// context of the others, waits for them, and panics with its *Panic.
func Run(ctx context.Context, all ...func(context.Context)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g := WithCancel(cancel)
	for _, f := range all {
		g.Go(func() { f(ctx) })
	}
	g.Wait()
}

// Jobs are the goroutines of one actor. A panic in one of them cancels the others and
// crashes the actor, which the supervisor restarts.
type Jobs struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running *sync.WaitGroup
	root    *actor.RootContext
	owner   *actor.PID
}

// crashed tells an actor that one of its jobs has panicked.
type crashed struct {
	jobs  *Jobs
	panic *Panic
}

func (crashed) IgnoreDeadLetterLogging() {}

// Start returns the Jobs of the actor of c, which must pass each later message to Receive.
// The jobs end with ctx, and running counts them.
func Start(ctx context.Context, c actor.Context, running *sync.WaitGroup) *Jobs {
	j := &Jobs{running: running, root: c.ActorSystem().Root, owner: c.Self()}
	j.ctx, j.cancel = context.WithCancel(ctx)
	return j
}

// Context ends when the actor stops or a job panics.
func (j *Jobs) Context() context.Context { return j.ctx }

// Go calls f in a new goroutine. A job may start further jobs.
func (j *Jobs) Go(f func(context.Context)) {
	j.running.Go(func() {
		if p := Catch(func() { f(j.ctx) }); p != nil {
			j.cancel()
			j.root.Send(j.owner, crashed{j, p})
		}
	})
}

// Receive cancels the jobs when the actor stops, and panics if the message reports that a
// job has. It ignores the jobs from before a restart, and does nothing if j is nil.
func (j *Jobs) Receive(c actor.Context) {
	if j == nil {
		return
	}
	switch msg := c.Message().(type) {
	case *actor.Stopping, *actor.Restarting:
		j.cancel()
	case crashed:
		if msg.jobs == j {
			panic(msg.panic)
		}
	}
}
