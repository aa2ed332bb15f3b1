package integration

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/runtest"
)

// groupKind is one way to be a named group with keep_last 1.
type groupKind struct {
	permanent bool
	options   client.Consume
}

func TestRunsEndApart(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	agent := runtest.StartAgent(t, "small")
	for kindName, kind := range map[string]groupKind{
		"named": {}, "permanent": {permanent: true}, "spread": {options: client.Consume{Spread: true}},
		"both": {true, client.Consume{Spread: true}}, "timed": {options: client.Consume{AckWithin: time.Hour}},
	} {
		for name, test := range map[string]func(*runtest.Fixture, client.Consume){
			"Stopped": runStoppedWithItsConsumer, "Repeated": runsRepeatedAtOnce, "Camera": runFollowedByCamera,
		} {
			t.Run(name+"-"+kindName, func(t *testing.T) {
				t.Parallel()
				fx := agent.Fixture(t)
				if kind.permanent {
					_, err := fx.DB.Client().CreateGroup(t.Context(), wire.CreateGroup{Name: fx.Group("g"), Sources: []string{string(fx.Source)}, Spread: kind.options.Spread})
					fx.Must(err)
				}
				test(fx, kind.options)
			})
		}
	}

	agent.RunAll(t, map[string]func(*runtest.Fixture){
		"Successes": runsThatSucceedInARow,
		"Sibling":   runEndsAfterSiblingsFrame,
		"Middle":    loopDoesNotEndWithinRun,
		"Poison":    runIsNotBlamedForEarlierFrame,
		"Memory":    runsShareMemory,
		"Aborted":   abortedRunStoresNothingAfterItsEnd,
	})
}

func runStoppedWithItsConsumer(fx *runtest.Fixture, in client.Consume) {
	for _, writerFirst := range []bool{false, true} {
		c, run := fx.Join("g", in), fx.Store(0, 40)
		_, err := c.Take(fx.T.Context(), 1)
		fx.Must(err)
		if writerFirst {
			run.Abort(errors.New("stopped"))
		}
		fx.Leave(c)
		run.Abort(errors.New("stopped"))
		c = fx.Join("g", in)
		fx.WantFailure(c, 0, 40, "stopped")
		fx.Leave(c)
	}
}

func runsRepeatedAtOnce(fx *runtest.Fixture, in client.Consume) {
	c := fx.Join("g", in)
	fx.Store(0, 10).Abort(errors.New("the first"))
	fx.Store(10, 20).Abort(errors.New("the second"))
	wait := runtest.Finishing(fx.Store(20, 50))
	fx.WantFailure(c, 0, 10, "the first")
	fx.Leave(c)
	c = fx.Join("g", in)
	fx.WantFailure(c, 10, 20, "the second")
	fx.Leave(c)
	fx.WantAll(fx.Join("g", in), 20, 50)
	fx.Must(wait())
}

// runFollowedByCamera checks that keep_last spares the frames of a failed run, but not later ones.
func runFollowedByCamera(fx *runtest.Fixture, in client.Consume) {
	c := fx.Join("g", in)
	fx.Store(0, 5).Abort(errors.New("stopped"))
	_, err := fx.DB.Client().Ingest(fx.T.Context(), fx.Source, []ingest.Frame{runtest.Numbered(5), runtest.Numbered(6), runtest.Numbered(7)}, client.IngestOptions{})
	fx.Must(err)
	first, err := c.Take(fx.T.Context(), 1)
	fx.Must(err)
	began := fmt.Sprintf("%s, %d dropped", first[0].Data, first[0].Dropped) // the next request ends its data
	fx.WantFailure(c, 1, 5, "stopped")
	fx.Leave(c)
	next, err := fx.Join("g", in).Take(fx.T.Context(), 1)
	fx.Must(err)
	if got := fmt.Sprintf("%s, %s", began, next[0].Data); got != "frame 0, 2 dropped, frame 7" {
		fx.T.Errorf("the two loops begin with %s", got)
	}
}

func runsThatSucceedInARow(fx *runtest.Fixture) {
	c := fx.Join("g", client.Consume{ManualAck: true})
	wait := runtest.Finishing(fx.Store(0, 1))
	got, err := c.Take(fx.T.Context(), 1)
	fx.Must(err)
	fx.Must(got[0].Ack(fx.T.Context()))
	fx.Must(wait())
	wait = runtest.Finishing(fx.Store(1, 4))
	fx.WantAll(c, 0, 0)
	fx.Leave(c)
	fx.WantAll(fx.Join("g", client.Consume{}), 1, 4)
	fx.Must(wait())
}

// runEndsAfterSiblingsFrame lets one consumer of a spread group hold the last frame of a failed run.
func runEndsAfterSiblingsFrame(fx *runtest.Fixture) {
	slow, fast := fx.Join("g", client.Consume{Spread: true}), fx.Join("g", client.Consume{Spread: true})
	fx.Store(0, 1).Abort(errors.New("stopped"))
	wait := runtest.Finishing(fx.Store(1, 4))
	_, err := slow.Take(fx.T.Context(), 1)
	fx.Must(err)
	brief, cancel := context.WithTimeout(fx.T.Context(), 100*time.Millisecond)
	defer cancel()
	_, err = fast.Take(brief, 1)
	fx.ExpectError(err, context.DeadlineExceeded)
	fx.WantFailure(slow, 1, 1, "stopped")
	fx.WantFailure(fast, 1, 1, "stopped")
	fx.WantAll(fx.Join("g", client.Consume{Spread: true}), 1, 4)
	fx.Must(wait())
}

// loopDoesNotEndWithinRun gives one source a second run while the loop waits for another source.
func loopDoesNotEndWithinRun(fx *runtest.Fixture) {
	other := fx.Sibling("2", "c1")
	c := fx.Join("g", client.Consume{Sources: []string{string(other.Source)}})
	looped, next := make(chan error, 1), 0
	go func() {
		var err error
		next, err = runtest.Drain(c, 0)
		looped <- err
	}()
	fx.Must(fx.Store(0, 2).Finish(nil))
	second := fx.Store(2, 4)
	fx.AwaitWaiting("g", 0)
	fx.Must(other.Store(0, 0).Finish(nil))
	testkit.Until(fx.T, "the loop has had the other end", testkit.Holds(func() bool {
		keys := fx.Redis().Keys(fx.T.Context(), "framedb:witnesses:"+string(other.Source)+":*").Val()
		return len(looped) > 0 || len(keys) == 1 && fx.Redis().SCard(fx.T.Context(), keys[0]).Val() == 2 // it has passed it
	}))
	fx.Must(second.Put(runtest.Numbered(4)))
	wait := runtest.Finishing(second)
	if fx.Must(<-looped); next != 5 {
		fx.T.Fatalf("the loop ended at frame %d of 5", next)
	}
	fx.Must(wait())
}

func runIsNotBlamedForEarlierFrame(fx *runtest.Fixture) {
	c := fx.Join("g", client.Consume{})
	fx.Store(0, 1).Abort(errors.New("stopped"))
	wait := runtest.Finishing(fx.Store(1, 3))
	for range 3 {
		got, err := c.Take(fx.T.Context(), 1)
		fx.Must(err)
		fx.Must(got[0].NackAfter(fx.T.Context(), 0))
	}
	fx.WantFailure(c, 0, 0, "stopped")
	fx.Leave(c)
	for _, err := range fx.Join("g", client.Consume{}).All() {
		fx.Must(err)
	}
	fx.Must(wait())
}

// runsShareMemory sends six files at once, each through a detector that writes a second run. If the
// files filled the memory, no detector could finish a frame.
func runsShareMemory(fx *runtest.Fixture) {
	const files, count = 6, 12
	picture := ingest.Frame{Sizes: []ingest.Size{{Name: "8x8", Data: make([]byte, 380<<10)}}}
	var all errgroup.Group
	var detectors []func() error
	for i := range files {
		file, result := fx.Sibling(fmt.Sprint("file", i), "small"), fx.Sibling(fmt.Sprint("result", i), "small")
		detector, counter := file.Join("g", client.Consume{}), result.Join("g", client.Consume{})
		in := file.Start()
		all.Go(func() error {
			for range count {
				in.Put(picture) // Finish returns the error
			}
			return in.Finish(nil)
		})
		testkit.Until(fx.T, "the file has a frame", testkit.Holds(func() bool {
			return file.Redis().Exists(fx.T.Context(), groupstore.WaitingKey(file.Group("g"), file.Source)).Val() == 1
		}))
		all.Go(func() error { return forEach(counter, count, func() error { return nil }) })
		detectors = append(detectors, func() error {
			stored := make(chan struct{}, 1)
			out, err := fx.DB.Run(fx.T.Context(), result.Source, client.RunOptions{Each: func(ingest.Result) { stored <- struct{}{} }})
			if err != nil {
				return err
			}
			return out.Finish(forEach(detector, count, func() error {
				err := out.Put(picture)
				select {
				case <-stored:
				case <-out.Done():
				case <-time.After(testkit.PollTimeout):
					return out.Abort(errors.New("there is no memory for a result"))
				}
				return err
			}))
		})
	}
	for _, detect := range detectors {
		all.Go(detect)
	}
	fx.Must(all.Wait())
	if errs := fx.Sibling("any", "small").Redis().Info(fx.T.Context(), "errorstats").Val(); strings.Contains(errs, "OOM") {
		fx.T.Errorf("the runs have filled the memory: %s", errs)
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

// abortedRunStoresNothingAfterItsEnd aborts runs while their frames are on the way to the agent.
func abortedRunStoresNothingAfterItsEnd(fx *runtest.Fixture) {
	for range 10 {
		c, run := fx.Join("g", client.Consume{}), fx.Start()
		for n := range 20 {
			fx.Must(run.Put(runtest.Numbered(n)))
		}
		run.Abort(errors.New("stopped"))
		_, err := runtest.Drain(c, 0)
		fx.ExpectError(err, client.ErrRunFailed, "stopped")
		fx.Leave(c)
		fx.AwaitWaiting("g", 0)
	}
}
