package consumers

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// isShared reports whether data is in read-only shared memory.
func isShared(data []byte) (faults bool) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { faults = recover() != nil }()
	data[0]++
	data[0]--
	return false
}

func at(node wire.NodeName) func(wire.Group) bool {
	return func(g wire.Group) bool { return len(g.Consumers) == 1 && g.Consumers[0].Node == node }
}

// The steps share a deployment. Each logs how long it took.
func TestConsumerChangesAgents(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 3)
	addrs := []string{fx.agents[0].SocketAddr(), "node-1:80", "node-2:80"}
	remote := fx.connect(t, addrs[1:]...)
	t.Run("rolling restart", func(t *testing.T) { rollingRestartMissesNothing(t, fx.camera(t, "rolling"), fx.connect(t, addrs...)) })

	// A frozen agent is as silent as a dead machine, and it sees the connection close afterwards.
	cam := fx.camera(t, "frozen")
	consumer := cam.consume(t.Context(), fx.connect(t, addrs...), true)
	cam.await(remote, "the consumer is local", at("node-0"))
	cam.write(1, 2)
	held := cam.next(consumer, 1)
	must(t, fx.agents[0].Signal(syscall.SIGSTOP))
	start := time.Now()
	cam.await(remote, "the consumer has left its agent", func(g wire.Group) bool { return at("node-1")(g) || at("node-2")(g) })
	t.Logf("left a silent agent after %v", time.Since(start))
	must(t, cam.next(consumer, 2).Ack(t.Context()))
	must(t, fx.agents[0].Signal(syscall.SIGCONT))
	cam.await(remote, "the consumer is back", at("node-0"))
	cam.write(3)
	must(t, cam.next(consumer, 3).Ack(t.Context()))
	must(t, held.Ack(t.Context()))
	cam.await(remote, "all frames are acknowledged", func(g wire.Group) bool { return g.Sources[0].Acknowledged == 3 && g.Sources[0].Failed == 0 })
}

func rollingRestartMissesNothing(t *testing.T, cam *camera, via *client.Client) {
	consumer := cam.consume(t.Context(), via, false)
	ctx, cancel := context.WithCancel(t.Context())
	work, ctx := errgroup.WithContext(ctx)
	defer work.Wait()
	defer cancel()
	work.Go(func() error {
		for n, tick := 1, time.Tick(40*time.Millisecond); ctx.Err() == nil; n++ {
			if err := cam.put(n, fmt.Append(nil, n), frames.PutOptions{}); err != nil {
				return err
			}
			<-tick
		}
		return nil
	})
	var longest time.Duration
	shared := make(chan bool) // what the next frame is, for whoever waits
	work.Go(func() error {
		for n, last := 1, time.Now(); ; n++ {
			got, err := consumer.Take(ctx, 1)
			if err != nil {
				return err
			}
			if f := got[0]; string(f.Data) != fmt.Sprint(n) || f.Dropped > 0 || f.Restarted {
				return fmt.Errorf("got %s as %+v, want frame %d", f.Data, f.ConsumedFrame, n)
			}
			longest, last = max(longest, time.Since(last)), time.Now()
			select {
			case shared <- isShared(got[0].Data):
			default:
			}
		}
	})
	await := func(inMemory bool) {
		t.Helper()
		for timeout := time.After(testkit.PollTimeout); ; {
			select {
			case got := <-shared:
				if got == inMemory {
					return
				}
			case <-ctx.Done():
				t.Fatal(work.Wait())
			case <-timeout:
				t.Fatalf("no frame came for which shared memory is %v", inMemory)
			}
		}
	}
	await(true)
	for _, i := range []int{1, 0, 2} {
		must(t, cam.agents[i].Stop())
		await(i != 0)
		must(t, errors.Join(cam.agents[i].Start(), cam.agents[i].WaitReady()))
		start := time.Now()
		await(true)
		t.Logf("frames came in shared memory %v after agent %d was ready", time.Since(start), i)
	}
	cancel()
	if err := work.Wait(); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	t.Logf("the longest pause was %v", longest)
}
