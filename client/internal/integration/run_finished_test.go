package integration

import (
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/runtest"
)

// finishedLog keeps what RunOptions.Finished was given.
type finishedLog struct {
	mu     sync.Mutex
	frames []client.FinishedFrame // guarded by mu
}

func (l *finishedLog) note(frames []client.FinishedFrame) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.frames = append(l.frames, frames...)
	return nil
}

// expect compares the indexes, in any order. A frame that was given up also has its groups and reasons.
func (l *finishedLog) expect(t *testing.T, want ...string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()

	var got []string
	for _, f := range l.frames {
		text := fmt.Sprint(f.Index)
		for _, failure := range f.Failures {
			text += fmt.Sprintf(" %s in %s", failure.Reason, failure.Group)
		}
		got = append(got, text)
	}

	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Fatalf("got the finished frames %q, want %q", got, want)
	}
}

// loseFrames stores frames for group g, and then sets Redis back to its state before them. A failover
// to a replica that lags does the same.
func loseFrames(fx *runtest.Fixture, run *client.Run, first, end int) {
	fx.T.Helper()
	fx.Must(fx.Redis().Save(fx.T.Context()).Err())

	putRange(fx, run, first, end)
	fx.AwaitWaiting("g", int64(end-first))
	fx.Must(fx.Redis().Do(fx.T.Context(), "DEBUG", "RELOAD", "NOSAVE").Err())
}

func TestRunFinished(t *testing.T) {
	t.Parallel()
	runtest.StartAgent(t).RunAll(t, map[string]func(*runtest.Fixture){
		"Slow":   finishedPassesSlowFrame,
		"Failed": finishedNamesFailure,
	})
}

func finishedPassesSlowFrame(fx *runtest.Fixture) {
	var finished finishedLog
	c := fx.Join("g", client.Consume{ManualAck: true})
	run := fx.StartWith(client.RunOptions{Finished: finished.note, Job: rand.Text()})
	putRange(fx, run, 0, 3)

	held := takeFrames(fx, c, 3)
	ackFrames(fx, held[1], held[2])
	fx.Must(run.AwaitFinished(2))
	finished.expect(fx.T, "1", "2")

	ackFrames(fx, held[0])
	fx.Must(run.Finish(nil))
	finished.expect(fx.T, "0", "1", "2")
}

func finishedNamesFailure(fx *runtest.Fixture) {
	var finished finishedLog
	c := fx.Join("g", client.Consume{})
	_, wait := runtest.PutAll(fx.StartWith(client.RunOptions{Finished: finished.note}), 2)

	giveUpFirst(fx, c)
	fx.WantFailure(c, 2, 2, "has not acknowledged 1 of")
	fx.ExpectError(wait(), client.ErrRunFailed)
	finished.expect(fx.T, "0 failed in failed-g", "1")
}

func TestRunFinishedLeavesOutLostFrames(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := runtest.StartAgent(t).Fixture(t)
	var finished finishedLog
	c := fx.Join("g", client.Consume{ManualAck: true})
	run := fx.StartWith(client.RunOptions{Finished: finished.note})

	putRange(fx, run, 0, 2)
	ackFrames(fx, takeFrames(fx, c, 2)...)
	fx.Must(run.AwaitFinished(1))

	loseFrames(fx, run, 2, 5)
	fx.Must(run.AwaitFinished(4))
	finished.expect(t, "0", "1")

	fx.ExpectError(run.Finish(nil), client.ErrRunFailed, "Redis has lost 3 of the frames")
	finished.expect(t, "0", "1")
}
