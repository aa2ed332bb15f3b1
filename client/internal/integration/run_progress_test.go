package integration

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/runtest"
)

// progressLog keeps what RunOptions.Progress was given.
type progressLog struct {
	last, calls atomic.Int64
}

func (p *progressLog) note(finished int64) error {
	p.last.Store(finished)
	p.calls.Add(1)
	return nil
}

// expect checks a number that the run has found out after the call.
func (p *progressLog) expect(t *testing.T, want int64) {
	t.Helper()
	fresh := p.calls.Load() + 2 // the next call may have an earlier answer
	testkit.Until(t, "Progress is called", testkit.Holds(func() bool { return p.calls.Load() >= fresh }))

	if got := p.last.Load(); got != want {
		t.Fatalf("got the progress %d, want %d", got, want)
	}
}

func putRange(fx *runtest.Fixture, run *client.Run, first, end int) {
	fx.T.Helper()
	for n := first; n < end; n++ {
		fx.Must(run.Put(runtest.Numbered(n)))
	}
}

func takeFrames(fx *runtest.Fixture, c *client.Consumer, n int) (all []*client.Frame) {
	fx.T.Helper()
	for range n {
		all = append(all, fx.TakeOne(c))
	}
	return all
}

func ackFrames(fx *runtest.Fixture, all ...*client.Frame) {
	fx.T.Helper()
	for _, f := range all {
		fx.Must(f.Ack(fx.T.Context()))
	}
}

// giveUpFirst sends the first frame to the dead-letter list. It also takes the second, which reports the gap.
func giveUpFirst(fx *runtest.Fixture, c *client.Consumer) {
	fx.T.Helper()
	for range groupstore.MaxFailures {
		fx.Must(fx.TakeOne(c).NackAfter(fx.T.Context(), 0))
	}
	fx.TakeOne(c)
}

func TestRunProgress(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	runtest.StartAgent(t).RunAll(t, map[string]func(*runtest.Fixture){
		"Oldest":   progressStopsAtOldestFrame,
		"Lead":     progressHoldsPutBack,
		"Failed":   progressStandsStillAfterFailure,
		"Error":    progressErrorEndsRun,
		"Finished": progressExcludesFinished,
	})
}

func progressStopsAtOldestFrame(fx *runtest.Fixture) {
	var progress progressLog
	c := fx.Join("g", client.Consume{ManualAck: true})
	run := fx.StartWith(client.RunOptions{Progress: progress.note})
	putRange(fx, run, 0, 5)

	held := takeFrames(fx, c, 5)
	ackFrames(fx, held[0], held[1], held[3], held[4])
	progress.expect(fx.T, 2)

	ackFrames(fx, held[2])
	fx.Must(run.Finish(nil))
	want(fx.T, "the last progress", progress.last.Load(), 5)
}

// progressHoldsPutBack holds the first frame. That takes only one place in the window.
func progressHoldsPutBack(fx *runtest.Fixture) {
	const lead, total = 100, 120
	var progress progressLog
	c := fx.Join("g", client.Consume{ManualAck: true})
	written, wait := runtest.PutAll(fx.StartWith(client.RunOptions{Progress: progress.note}), total)

	first := fx.TakeOne(c)
	for range lead - 1 {
		ackFrames(fx, fx.TakeOne(c))
	}
	progress.expect(fx.T, 0)
	if n := written.Load(); n > lead {
		fx.T.Errorf("got %d written frames, want at most %d", n, lead)
	}

	ackFrames(fx, first)
	for range total - lead {
		ackFrames(fx, fx.TakeOne(c))
	}
	fx.Must(wait())
	want(fx.T, "the last progress", progress.last.Load(), total)
}

func progressStandsStillAfterFailure(fx *runtest.Fixture) {
	const total = 130 // more than Put may lead by
	var progress progressLog
	c := fx.Join("g", client.Consume{})
	_, wait := runtest.PutAll(fx.StartWith(client.RunOptions{Progress: progress.note}), total)

	giveUpFirst(fx, c)
	fx.WantFailure(c, 2, total, "has not acknowledged 1 of")
	fx.ExpectError(wait(), client.ErrRunFailed)
	want(fx.T, "the last progress", progress.last.Load(), 0)
}

func progressErrorEndsRun(fx *runtest.Fixture) {
	full := errors.New("the disk is full")
	c := fx.Join("g", client.Consume{})
	run := fx.StartWith(client.RunOptions{Progress: func(n int64) error { return fmt.Errorf("cannot store %d: %w", n, full) }})

	<-run.Done()
	fx.ExpectError(run.Abort(nil), full)
	fx.WantFailure(c, 0, 0, "the disk is full")
}

func progressExcludesFinished(fx *runtest.Fixture) {
	fx.Join("g", client.Consume{})
	opts := client.RunOptions{Progress: new(progressLog).note, Finished: new(finishedLog).note}
	_, err := fx.DB.Run(fx.T.Context(), fx.Source, opts)
	fx.ExpectError(err, wire.ErrInvalidArgument, "not both")
}

func TestRunProgressLeavesOutLostFrames(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := runtest.StartAgent(t).Fixture(t)
	var progress progressLog
	c := fx.Join("g", client.Consume{ManualAck: true})
	run := fx.StartWith(client.RunOptions{Progress: progress.note})

	putRange(fx, run, 0, 2)
	ackFrames(fx, takeFrames(fx, c, 2)...)
	progress.expect(t, 2)

	loseFrames(fx, run, 2, 5)
	fx.ExpectError(run.Finish(nil), client.ErrRunFailed, "Redis has lost 3 of the frames")
	want(t, "the last progress", progress.last.Load(), 2)
}
