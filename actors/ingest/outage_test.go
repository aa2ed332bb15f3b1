package ingest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestIngestSpoolsWhileDestinationIsDown(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	g := &gatedDestination{Destination: fx.memory}
	target := fx.target("rack-1")
	target.Destination = g
	fx.routes.set(source, Settings{}, target)
	fx.take(master, frame(source, 0))
	fx.redis.Servers[0].Kill()
	for n := 1; n < 40; n++ {
		level := []ingest.Level{master, received, durable, {Promise: ingest.Replicated, Replicas: 1}}[n%4]
		if level.Promise == ingest.Replicated {
			level = master
		}
		r := fx.take(level, frame(source, n))[0]
		if want := map[bool]ingest.Level{true: received, false: durable}[level == received]; r.Level != want {
			t.Errorf("frame %d: %+v, want %s", n, r, want)
		}
	}
	fx.eventually("it is told", func() error {
		if st := fx.service.Status(); st.Spooling != 1 || len(st.Trouble) != 1 {
			return fmt.Errorf("%+v", st)
		}
		return nil
	})
	fx.redis.Servers[0].Restart()
	fx.idle()
	for n := 1; n < 40; n++ {
		if err := fx.checkStored(frame(source, n), "1"); err != nil {
			t.Error(err)
		}
	}
	want := make([]string, 40)
	for n := range want {
		want[n] = frame(source, n).Key.String()
	}
	if got := g.order(); !slices.Equal(got, want) {
		t.Errorf("order %q", got)
	}
	fx.spoolingEnds()
	if r := fx.take(master, frame(source, 100))[0]; r.Level != master {
		t.Errorf("%+v", r)
	}
	// A source that is never idle does not keep what is done on disk.
	p := fx.service.partition(partitionKey{source, target.Name})
	p.mu.Lock()
	p.directSince = time.Now().Add(-time.Hour)
	p.mu.Unlock()
	fx.eventually("the spool gives its room back", func() error {
		fx.take(master, frame(source, 101))
		if st := fx.service.Status(); st.SpoolBytes > 0 {
			return fmt.Errorf("%d bytes are taken", st.SpoolBytes)
		}
		return nil
	})
	fx.nothingDropped()
}

func TestIngestSpoolsWhileDestinationIsSlow(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, func(c *Config) { c.SpillAfter = 100 * time.Millisecond })
	g := &gatedDestination{Destination: fx.memory, closed: make(chan struct{})}
	target := fx.target("rack-1")
	target.Destination = g
	fx.routes.set(source, Settings{}, target)
	// The write hangs; the frame goes to disk meanwhile, and what comes behind it.
	for n := range 5 {
		if r := fx.take(master, frame(source, n))[0]; r.Level != durable {
			t.Errorf("frame %d: %+v", n, r)
		}
	}
	g.set(func() { close(g.closed); g.closed = nil })
	fx.idle()
	var want []string
	for n := range 5 {
		want = append(want, frame(source, n).Key.String())
		if err := fx.checkStored(frame(source, n), "1"); err != nil {
			t.Error(err)
		}
	}
	if got := g.order(); !slices.Equal(got, want) {
		t.Errorf("written were %q", got)
	}
}

func TestSlowWriteIsNotRepeatedAfterAMove(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, func(c *Config) { c.SpillAfter = 100 * time.Millisecond })
	slow, next := &gatedDestination{Destination: fx.memory, closed: make(chan struct{})}, &gatedDestination{Destination: discard{}}
	target := fx.target("rack-1")
	target.Destination = slow
	fx.routes.set(source, Settings{}, target)
	fx.take(master, frame(source, 0))
	fx.take(master, frame(source, 1))
	target.Destination = next
	fx.routes.set(source, Settings{}, target)
	slow.set(func() { close(slow.closed); slow.closed = nil })
	fx.idle()
	if got, want := slices.Concat(slow.order(), next.order()), []string{frame(source, 0).Key.String(), frame(source, 1).Key.String()}; !slices.Equal(got, want) {
		t.Errorf("the two destinations have %q, want each frame once", got)
	}
}

func TestMemoryIsBounded(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, func(c *Config) { c.MemoryBytes = 40_000; c.SpoolDir = "" })
	g := &gatedDestination{Destination: fx.memory, closed: make(chan struct{})}
	target := fx.target("rack-1")
	target.Destination = g
	fx.routes.set(source, Settings{}, target)
	var err error
	n := 0
	for ; err == nil && n < 100; n++ {
		_, err = fx.service.Ingest(t.Context(), source, []ingest.Frame{frame(source, n)}, Options{Level: received})
	}
	if e := wire.AsError(err); !errors.Is(err, wire.ErrOverloaded) || e.RetryAfter <= 0 || n < 10 || n > 20 {
		t.Fatalf("after %d frames of 2 KB: %v", n, err)
	}
	if _, err := fx.service.Admit(20_000); !errors.Is(err, wire.ErrOverloaded) {
		t.Errorf("Admit: %v", err)
	}
	g.set(func() { close(g.closed); g.closed = nil })
	fx.idle()
	fx.memoryIsReleased()
	big := frame(source, 1000)
	big.Sizes[0].Data = make([]byte, 100_000)
	grant, err := fx.service.Admit(int64(big.Bytes()))
	if err != nil {
		t.Fatalf("a frame that is larger than all memory: %v", err)
	}
	if _, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{big}, Options{Grant: grant}); err != nil {
		t.Fatal(err)
	}
	fx.memoryIsReleased()
	for i := range n - 1 {
		if err := fx.checkStored(frame(source, i), "1"); err != nil {
			t.Error(err)
		}
	}
}

func TestIngestWithoutSpoolRefusesDurableLevelAndReportsOutage(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, func(c *Config) { c.SpoolDir = "" })
	r, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{frame(source, 1)}, Options{Level: durable})
	if err != nil || r[0].Error == nil || r[0].Error.Field != "level" {
		t.Errorf("durable: %+v, %v", r, err)
	}
	fx.redis.Servers[0].Kill()
	r, err = fx.service.Ingest(t.Context(), source, []ingest.Frame{frame(source, 1)}, Options{Level: master})
	if err != nil || !errors.Is(r[0].Error, wire.ErrOutcomeUnknown) && !errors.Is(r[0].Error, wire.ErrUnavailable) {
		t.Errorf("down: %+v, %v", r, err)
	}
	fx.redis.Servers[0].Restart()
	fx.take(master, frame(source, 1))
}

func TestFullSpoolRefusesAndRecovers(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, func(c *Config) { c.SpoolBytes = 50_000 })
	fx.redis.Servers[0].Kill()
	taken := 0
	var refused *wire.Error
	for refused == nil && taken < 100 {
		r, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{frame(source, taken)}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		if refused = r[0].Error; refused == nil {
			taken++
		}
	}
	if refused == nil || refused.RetryAfter <= 0 || refused.Code != wire.CodeOverloaded && refused.Code != wire.CodeOutcomeUnknown {
		t.Fatalf("after %d frames: %+v", taken, refused)
	}
	// A frame that was acknowledged as received is not lost; it waits.
	fx.redis.Servers[0].Restart()
	fx.idle()
	for n := range taken {
		if err := fx.checkStored(frame(source, n), "1"); err != nil {
			t.Error(err)
		}
	}
	fx.eventually("more is taken", func() error {
		r, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{frame(source, 1000)}, Options{})
		if err != nil {
			return err
		}
		if r[0].Error != nil {
			return r[0].Error
		}
		return nil
	})
	fx.nothingDropped()
}

func TestShutdownHandlesFramesInMemory(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, func(c *Config) { c.FlushFor = 50 * time.Millisecond; c.SpillAfter = time.Hour })
	g := &gatedDestination{Destination: fx.memory, closed: make(chan struct{})}
	target := fx.target("rack-1")
	target.Destination = g
	fx.routes.set(source, Settings{}, target)
	for n := range 10 {
		fx.take(received, frame(source, n))
	}
	fx.stop() // the FrameDB hangs: it goes to disk
	fx.nothingDropped()
	if _, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{frame(source, 10)}, Options{}); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("after the end: %v", err)
	}
	g.set(func() { close(g.closed); g.closed = nil })
	fx.start()
	fx.idle()
	for n := range 10 {
		if err := fx.checkStored(frame(source, n), "1"); err != nil {
			t.Error(err)
		}
	}
}

// blockingRouter is a router that blocks its next call until the test releases it.
type blockingRouter struct {
	Router
	source         wire.SourceID
	armed          atomic.Bool
	called, answer chan struct{}
}

func (r *blockingRouter) Route(s wire.SourceID) (Route, error) {
	if s == r.source && r.armed.CompareAndSwap(true, false) {
		close(r.called)
		<-r.answer
	}
	return r.Router.Route(s)
}

// A call admitted before shutdown gets a result, whether or not its partition already existed.
func TestShutdownAnswersAdmittedCalls(t *testing.T) {
	t.Parallel()
	for _, s := range []wire.SourceID{source, "cam-2"} {
		t.Run(string(s), func(t *testing.T) {
			t.Parallel()
			r := &blockingRouter{source: s, called: make(chan struct{}), answer: make(chan struct{})}
			fx := newFixture(t, func(c *Config) {
				r.Router = c.Router
				c.Router, c.SpoolDir, c.FlushFor = r, "", 20*time.Second
			})
			g := &gatedDestination{Destination: fx.memory, closed: make(chan struct{})}
			target := fx.target("rack-1")
			target.Destination = g
			fx.routes.set("cam-2", Settings{}, target)
			fx.take(master, frame(source, 1))
			if s != source { // delays the shutdown
				fx.routes.set(source, Settings{}, target)
				fx.take(received, frame(source, 3))
			}
			fx.eventually("nobody else asks for the route", func() error {
				p := fx.service.partition(partitionKey{source, OfTag("rack-1")})
				p.mu.Lock()
				defer p.mu.Unlock()
				if p.writing && s == source {
					return errors.New("the writer runs")
				}
				return nil
			})
			r.armed.Store(true)
			grant, err := fx.service.Admit(2100)
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			errs := make(chan error, 1)
			go func() {
				r, err := fx.service.Ingest(ctx, s, []ingest.Frame{frame(s, 2)}, Options{Level: master, Grant: grant})
				if err == nil {
					err = r[0].Error
				}
				errs <- err
			}()
			<-r.called
			ended := make(chan struct{})
			go func() {
				defer close(ended)
				fx.stop()
			}()
			if s == source {
				<-ended
			} else {
				fx.eventually("the service ends", func() error {
					if fx.service.checkRunning() == nil {
						return errors.New("it lives")
					}
					return nil
				})
			}
			close(r.answer)
			select {
			case err := <-errs:
				if !errors.Is(err, wire.ErrUnavailable) {
					t.Errorf("it heard %v", err)
				}
			case <-ctx.Done():
				t.Error("it hears nothing")
			}
			g.set(func() { close(g.closed); g.closed = nil })
			<-ended
		})
	}
}

func TestSpoolFollowsMovedSource(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	fx.redis.Servers[0].Kill()
	for n := range 10 {
		fx.take(master, frame(source, n))
	}
	other := newFixture(t, nil)
	fx.routes.set(source, Settings{}, other.target("rack-1"))
	fx.idle()
	for n := range 10 {
		if err := other.checkStored(frame(source, n), "1"); err != nil {
			t.Error(err)
		}
	}
}

func TestTagsAreIndependent(t *testing.T) {
	t.Parallel()
	fx, other := newFixture(t, nil), newFixture(t, nil)
	fx.routes.set(source, Settings{}, fx.target("rack-1"), other.target("rack-2"))
	if r := fx.take(master, frame(source, 0))[0]; r.Level != master {
		t.Errorf("%+v", r)
	}
	other.redis.Servers[0].Kill()
	for n := 1; n < 10; n++ {
		if r := fx.take(master, frame(source, n))[0]; r.Level != durable {
			t.Errorf("%+v", r)
		}
		if err := fx.checkStored(frame(source, n), "1"); err != nil {
			t.Errorf("the tag that is well: %v", err)
		}
	}
	other.redis.Servers[0].Restart()
	fx.idle()
	for n := 1; n < 10; n++ {
		if err := other.checkStored(frame(source, n), "1"); err != nil {
			t.Error(err)
		}
	}
}

func TestReplicatedLevelWaitsForReplica(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixture(t, func(c *Config) { c.ReplicaTimeout, c.SpillAfter = 5*time.Second, time.Hour })
	pair := redistest.StartCluster(t, 2)
	c := frames.New(frames.Config{Password: redistest.Password}, "c2", pair.Members("c2"))
	t.Cleanup(func() { c.Close() })
	fx.routes.set(source, Settings{}, Target{Name: OfTag("rack-2"), NodeTag: "rack-2", Replicas: 1, Destination: NewMemory(c)})
	one := ingest.Level{Promise: ingest.Replicated, Replicas: 1}
	if r := fx.take(one, frame(source, 1))[0]; r.Level != one {
		t.Errorf("%+v", r)
	}
	replica := pair.Servers[1].Client()
	if got := replica.Get(t.Context(), frame(source, 1).Key.Count()).Val(); got != "1" {
		t.Errorf("the replica has the count %q", got)
	}
	pair.Servers[1].Pause()
	r, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{frame(source, 2)}, Options{Level: one})
	if err != nil || !isUnderReplicated(r[0].Error) {
		t.Errorf("without the replica: %+v, %v", r, err)
	}
	fx.take(master, frame(source, 3))
	pair.Servers[1].Resume()
	fx.eventually("the retry reaches the replica", func() error {
		r, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{frame(source, 2)}, Options{Level: one})
		if err != nil || r[0].Error != nil {
			return fmt.Errorf("%+v, %v", r, err)
		}
		return nil
	})
}

// A call that asks for too many replicas is refused. Frames spooled before a scale-down
// still drain.
func TestReplicaRequirementExceedsCluster(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, func(c *Config) { c.ReplicaTimeout = 10 * time.Millisecond })
	target := fx.target("rack-1")
	two := ingest.Level{Promise: ingest.Replicated, Replicas: 2}
	fx.routes.set(source, Settings{}, target)
	_, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{frame(source, 1)}, Options{Level: two})
	if e := wire.AsError(err); !errors.Is(err, wire.ErrInvalidArgument) || e.Field != "ack" {
		t.Errorf("without replicas: %v", err)
	}
	g := &gatedDestination{Destination: fx.memory, refuse: wire.Errorf(wire.CodeUnavailable, "it is down")}
	target.Replicas, target.Destination = 2, g
	fx.routes.set(source, Settings{}, target)
	if r := fx.take(two, frame(source, 2))[0]; r.Level.Promise != ingest.Durable {
		t.Errorf("while it is down: %+v", r)
	}
	target.Replicas, target.Destination = 0, fx.memory
	fx.routes.set(source, Settings{}, target)
	fx.eventually("the spool is drained", func() error {
		if r := fx.take(master, frame(source, 3))[0]; r.Level != master {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
}

func TestReceivedFramesWaitWhenTheSpoolIsFull(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, func(c *Config) { c.SpoolBytes = 20_000 })
	g := &gatedDestination{Destination: fx.memory, closed: make(chan struct{}), refuse: wire.Errorf(wire.CodeUnavailable, "it is down")}
	closed := g.closed
	target := fx.target("rack-1")
	target.Destination = g
	fx.routes.set(source, Settings{}, target)
	taken := 0
	for ; taken < 30; taken++ { // while the first write hangs all of it is in memory
		fx.take(received, frame(source, taken))
	}
	g.set(func() { g.closed = nil })
	close(closed) // now the write fails, and what is in memory does not fit on disk
	fx.eventually("the spool is full", func() error {
		r, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{frame(source, 1000)}, Options{Level: received})
		if err != nil || r[0].Error == nil {
			return fmt.Errorf("%+v, %v", r, err)
		}
		return nil
	})
	g.set(func() { g.refuse = nil })
	fx.idle()
	for n := range taken {
		if err := fx.checkStored(frame(source, n), "1"); err != nil {
			t.Error(err)
		}
	}
	fx.nothingDropped()
}
