package runs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/groupstore"
	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/polltest"
)

// groupKind is one way to be a named group with keep_last 1.
type groupKind struct {
	permanent bool
	options   client.Consume
}

func TestRunsEndApart(t *testing.T) {
	t.Parallel()
	p := agenttest.NewPipeline(t)
	for kindName, kind := range map[string]groupKind{
		"named": {}, "permanent": {permanent: true}, "spread": {options: client.Consume{Spread: true}},
		"both": {true, client.Consume{Spread: true}}, "timed": {options: client.Consume{AckWithin: time.Hour}},
	} {
		for name, test := range map[string]func(*runFixture, client.Consume){
			"Stopped": runStoppedWithItsConsumer, "Repeated": runsRepeatedAtOnce, "Camera": runFollowedByCamera,
		} {
			t.Run(name+"-"+kindName, func(t *testing.T) {
				t.Parallel()
				fx := newRunFixture(p, t)
				if kind.permanent {
					_, err := fx.DB.Client().CreateGroup(t.Context(), wire.CreateGroup{Name: fx.group("g"), Sources: []string{string(fx.source)}, Spread: kind.options.Spread})
					fx.must(err)
				}
				test(fx, kind.options)
			})
		}
	}
	for name, test := range map[string]func(*runFixture){
		"Successes": runsThatSucceedInARow, "Sibling": runEndsAfterSiblingsFrame, "Middle": loopDoesNotEndWithinRun, "Poison": runIsNotBlamedForEarlierFrame,
		"Unnamed": runWaitsForConsumerOfItsSource, "Memory": runsShareMemory, "Drops": consumeWarnsOfDrops, "Aborted": abortedRunStoresNothingAfterItsEnd,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newRunFixture(p, t))
		})
	}
}

// sibling returns a fixture for a further source, with the same groups.
func (fx *runFixture) sibling(suffix string, cluster wire.ClusterName) *runFixture {
	other := *fx
	other.source += wire.SourceID("-" + suffix)
	_, err := fx.DB.Client().CreateMapping(fx.t.Context(), other.source, wire.CreateMapping{NodeTag: "node-1", Cluster: cluster, Metadata: []byte(`{"groups":true,"ref_count":1}`)})
	fx.must(err)
	return &other
}

// store writes the frames from first to before end, and waits until they are stored.
func (fx *runFixture) store(first, end int, groups ...wire.GroupName) *client.Run {
	fx.t.Helper()
	var stored atomic.Int64
	run, err := fx.DB.Run(fx.t.Context(), fx.source, client.RunOptions{WaitFor: groups, Each: func(ingest.Result) { stored.Add(1) }})
	fx.must(err)
	fx.t.Cleanup(func() { run.Abort(nil) })
	for n := first; n < end; n++ {
		fx.must(run.Put(numbered(n)))
	}
	polltest.Until(fx.t, "the frames are stored", polltest.Holds(func() bool { return stored.Load() == int64(end-first) }))
	return run
}

// finishing ends a run in the background.
func finishing(run *client.Run) (wait func() error) {
	_, wait = putAll(run, 0)
	return wait
}

// wantFailure checks that a loop gets the frames from first to before end, and then the failure.
func (fx *runFixture) wantFailure(c *client.Consumer, first, end int, reason string) {
	fx.t.Helper()
	next, err := drain(c, first)
	if fx.expectError(err, client.ErrRunFailed, reason); next != end {
		fx.t.Fatalf("the loop ended at frame %d, want %d", next, end)
	}
}

// leave closes the only consumer of group g.
func (fx *runFixture) leave(c *client.Consumer) {
	c.Close()
	polltest.Until(fx.t, "the consumer has left", polltest.Holds(func() bool {
		return fx.redis().Exists(fx.t.Context(), "framedb:members:"+string(fx.group("g"))).Val() == 0
	}))
}

func runStoppedWithItsConsumer(fx *runFixture, in client.Consume) {
	for _, writerFirst := range []bool{false, true} {
		c, run := fx.join("g", in), fx.store(0, 40)
		_, err := c.Take(fx.t.Context(), 1)
		fx.must(err)
		if writerFirst {
			run.Abort(errors.New("stopped"))
		}
		fx.leave(c)
		run.Abort(errors.New("stopped"))
		c = fx.join("g", in)
		fx.wantFailure(c, 0, 40, "stopped")
		fx.leave(c)
	}
}

func runsRepeatedAtOnce(fx *runFixture, in client.Consume) {
	c := fx.join("g", in)
	fx.store(0, 10).Abort(errors.New("the first"))
	fx.store(10, 20).Abort(errors.New("the second"))
	wait := finishing(fx.store(20, 50))
	fx.wantFailure(c, 0, 10, "the first")
	fx.leave(c)
	c = fx.join("g", in)
	fx.wantFailure(c, 10, 20, "the second")
	fx.leave(c)
	fx.wantAll(fx.join("g", in), 20, 50)
	fx.must(wait())
}

// runFollowedByCamera checks that keep_last spares the frames of a failed run, but not later ones.
func runFollowedByCamera(fx *runFixture, in client.Consume) {
	c := fx.join("g", in)
	fx.store(0, 5).Abort(errors.New("stopped"))
	_, err := fx.DB.Client().Ingest(fx.t.Context(), fx.source, []ingest.Frame{numbered(5), numbered(6), numbered(7)}, client.IngestOptions{})
	fx.must(err)
	first, err := c.Take(fx.t.Context(), 1)
	fx.must(err)
	began := fmt.Sprintf("%s, %d dropped", first[0].Data, first[0].Dropped) // the next request ends its data
	fx.wantFailure(c, 1, 5, "stopped")
	fx.leave(c)
	next, err := fx.join("g", in).Take(fx.t.Context(), 1)
	fx.must(err)
	if got := fmt.Sprintf("%s, %s", began, next[0].Data); got != "frame 0, 2 dropped, frame 7" {
		fx.t.Errorf("the two loops begin with %s", got)
	}
}

func runsThatSucceedInARow(fx *runFixture) {
	c := fx.join("g", client.Consume{ManualAck: true})
	wait := finishing(fx.store(0, 1))
	got, err := c.Take(fx.t.Context(), 1)
	fx.must(err)
	fx.must(got[0].Ack(fx.t.Context()))
	fx.must(wait())
	wait = finishing(fx.store(1, 4))
	fx.wantAll(c, 0, 0)
	fx.leave(c)
	fx.wantAll(fx.join("g", client.Consume{}), 1, 4)
	fx.must(wait())
}

// runEndsAfterSiblingsFrame lets one consumer of a spread group hold the last frame of a failed run.
func runEndsAfterSiblingsFrame(fx *runFixture) {
	slow, fast := fx.join("g", client.Consume{Spread: true}), fx.join("g", client.Consume{Spread: true})
	fx.store(0, 1).Abort(errors.New("stopped"))
	wait := finishing(fx.store(1, 4))
	_, err := slow.Take(fx.t.Context(), 1)
	fx.must(err)
	brief, cancel := context.WithTimeout(fx.t.Context(), 100*time.Millisecond)
	defer cancel()
	_, err = fast.Take(brief, 1)
	fx.expectError(err, context.DeadlineExceeded)
	fx.wantFailure(slow, 1, 1, "stopped")
	fx.wantFailure(fast, 1, 1, "stopped")
	fx.wantAll(fx.join("g", client.Consume{Spread: true}), 1, 4)
	fx.must(wait())
}

// loopDoesNotEndWithinRun gives one source a second run while the loop waits for another source.
func loopDoesNotEndWithinRun(fx *runFixture) {
	other := fx.sibling("2", "c1")
	c := fx.join("g", client.Consume{Sources: []string{string(other.source)}})
	looped, next := make(chan error, 1), 0
	go func() {
		var err error
		next, err = drain(c, 0)
		looped <- err
	}()
	fx.must(fx.store(0, 2).Finish(nil))
	second := fx.store(2, 4)
	fx.awaitWaiting("g", 0)
	fx.must(other.store(0, 0).Finish(nil))
	polltest.Until(fx.t, "the loop has had the other end", polltest.Holds(func() bool {
		keys := fx.redis().Keys(fx.t.Context(), "framedb:witnesses:"+string(other.source)+":*").Val()
		return len(looped) > 0 || len(keys) == 1 && fx.redis().SCard(fx.t.Context(), keys[0]).Val() == 2 // it has passed it
	}))
	fx.must(second.Put(numbered(4)))
	wait := finishing(second)
	if fx.must(<-looped); next != 5 {
		fx.t.Fatalf("the loop ended at frame %d of 5", next)
	}
	fx.must(wait())
}

func runIsNotBlamedForEarlierFrame(fx *runFixture) {
	c := fx.join("g", client.Consume{})
	fx.store(0, 1).Abort(errors.New("stopped"))
	wait := finishing(fx.store(1, 3))
	for range 3 {
		got, err := c.Take(fx.t.Context(), 1)
		fx.must(err)
		fx.must(got[0].NackAfter(fx.t.Context(), 0))
	}
	fx.wantFailure(c, 0, 0, "stopped")
	fx.leave(c)
	for _, err := range fx.join("g", client.Consume{}).All() {
		fx.must(err)
	}
	fx.must(wait())
}

// runWaitsForConsumerOfItsSource has a spread group whose only consumer names another source.
func runWaitsForConsumerOfItsSource(fx *runFixture) {
	other := fx.sibling("2", "c1")
	fx.leave(fx.join("g", client.Consume{Spread: true}))
	c, err := fx.DB.Consume(fx.t.Context(), client.Consume{Sources: []string{string(other.source)}, Group: fx.group("g"), Spread: true})
	fx.must(err)
	defer c.Close()
	ctx, cancel := context.WithCancel(fx.t.Context())
	defer cancel()
	_, err = fx.DB.Run(ctx, fx.source, client.RunOptions{WaitFor: []wire.GroupName{fx.group("g")}, Waiting: func([]wire.GroupName) { cancel() }})
	fx.expectError(err, context.Canceled)
}

// runsShareMemory sends six files at once, each through a detector that writes a second run. If the
// files filled the memory, no detector could finish a frame.
func runsShareMemory(fx *runFixture) {
	const files, count = 6, 12
	spec := wire.ClusterSpec{NodeTag: "node-1", Replicas: 1, Quorum: 1, MaxMemory: 16 << 20}
	_, err := fx.DB.Client().CreateCluster(fx.t.Context(), wire.CreateCluster{Name: "small", ClusterSpec: spec}, polltest.Timeout)
	fx.must(err)
	picture := ingest.Frame{Sizes: []ingest.Size{{Name: "8x8", Data: make([]byte, 380<<10)}}}
	var all errgroup.Group
	var detectors []func() error
	for i := range files {
		file, result := fx.sibling(fmt.Sprint("file", i), "small"), fx.sibling(fmt.Sprint("result", i), "small")
		detector, counter := file.join("g", client.Consume{}), result.join("g", client.Consume{})
		in := file.start()
		all.Go(func() error {
			for range count {
				in.Put(picture) // Finish returns the error
			}
			return in.Finish(nil)
		})
		polltest.Until(fx.t, "the file has a frame", polltest.Holds(func() bool {
			return file.redis().Exists(fx.t.Context(), groupstore.WaitingKey(file.group("g"), file.source)).Val() == 1
		}))
		all.Go(func() error { return forEach(counter, count, func() error { return nil }) })
		detectors = append(detectors, func() error {
			stored := make(chan struct{}, 1)
			out, err := fx.DB.Run(fx.t.Context(), result.source, client.RunOptions{Each: func(ingest.Result) { stored <- struct{}{} }})
			if err != nil {
				return err
			}
			return out.Finish(forEach(detector, count, func() error {
				err := out.Put(picture)
				select {
				case <-stored:
				case <-out.Done():
				case <-time.After(polltest.Timeout):
					return out.Abort(errors.New("there is no memory for a result"))
				}
				return err
			}))
		})
	}
	for _, detect := range detectors {
		all.Go(detect)
	}
	fx.must(all.Wait())
	if errs := fx.sibling("any", "small").redis().Info(fx.t.Context(), "errorstats").Val(); strings.Contains(errs, "OOM") {
		fx.t.Errorf("the runs have filled the memory: %s", errs)
	}
}

// forEach calls f for each frame of a loop, which must have count frames.
func forEach(c *client.Consumer, count int, f func() error) error {
	for _, err := range c.All() {
		if err == nil {
			err = f()
		}
		if count--; err != nil {
			return err
		}
	}
	if count != 0 {
		return fmt.Errorf("%d frames are missing", count)
	}
	return nil
}

func consumeWarnsOfDrops(fx *runFixture) {
	_, err := fx.DB.Client().CreateGroup(fx.t.Context(), wire.CreateGroup{Name: fx.group("g"), Sources: []string{string(fx.source)}, KeepLast: 2})
	fx.must(err)
	_, err = fx.DB.Client().Ingest(fx.t.Context(), fx.source, []ingest.Frame{numbered(0), numbered(1), numbered(2)}, client.IngestOptions{})
	fx.must(err)
	fx.command("consume SOURCE --group SOURCE-g --count 1", 0, "frames dropped before")()
}

// abortedRunStoresNothingAfterItsEnd aborts runs while their frames are on the way to the agent.
func abortedRunStoresNothingAfterItsEnd(fx *runFixture) {
	for range 10 {
		c, run := fx.join("g", client.Consume{}), fx.start()
		for n := range 20 {
			fx.must(run.Put(numbered(n)))
		}
		run.Abort(errors.New("stopped"))
		_, err := drain(c, 0)
		fx.expectError(err, client.ErrRunFailed, "stopped")
		fx.leave(c)
		fx.awaitWaiting("g", 0)
	}
}
