package task

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/framedb/framedb/internal/lib/crashlog"
)

// A parent that restarts spawns its loops again, while their former calls may still be running.
func TestLoopNeverOverlapsItself(t *testing.T) {
	const spawns = 8
	var active atomic.Int32
	var calls, running sync.WaitGroup
	loop := &Loop{Part: crashlog.Assigner, Run: func(context.Context) {
		defer calls.Done()
		if active.Add(1) > 1 {
			t.Error("two calls overlap")
		}
		for range 1000 {
			runtime.Gosched()
		}
		active.Add(-1)
	}}
	calls.Add(spawns)
	system := actor.NewActorSystem()
	defer system.Shutdown()
	parent := system.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if _, started := c.Message().(*actor.Started); started {
			for range spawns {
				loop.Spawn(t.Context(), c, &running)
			}
		}
	}))
	defer system.Root.Stop(parent)
	calls.Wait()
	running.Wait()
}
