package runs_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/runtest"
)

func TestRunsCoverStages(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	runtest.StartAgent(t).RunAll(t, map[string]func(*runtest.Fixture){
		"Paced":    runIsPacedByLastStage,
		"Nothing":  runEndsWithoutForwardedFrames,
		"Default":  runAwaitsChainByDefault,
		"Before":   runAwaitsEarlierStages,
		"Repeated": runsEndApartBehindStage,
		"Poison":   runFailsBehindStage,
		"Late":     runEndPassesLateStage,
		"Pattern":  loopWaitsForUnmatchedPattern,
		"Branches": runFailsIfStageSkipsBranch,
	})
}

func runIsPacedByLastStage(fx *runtest.Fixture) {
	last := fx.Stage("c", "b", false)
	second, first := runtest.ForwardAll(fx.T, fx.Stage("b", "a", true)), runtest.ForwardAll(fx.T, fx.Stage("a", "", true))
	run := fx.Start("c")
	if got := fmt.Sprint(run.Awaited()); got != "[paced-a paced-b paced-c]" {
		fx.T.Errorf("the run waits for %s", got)
	}
	written, wait := runtest.PutAll(run, 150)
	testkit.Until(fx.T, "the window waits for the last group", testkit.Holds(func() bool {
		return fx.Redis().LLen(fx.T.Context(), groupstore.WaitingKey(fx.Group("c"), fx.Behind("b"))).Val() == wire.RunWindow
	}))
	if n := written.Load(); n > wire.RunWindow {
		fx.T.Errorf("%d frames are written while the last group has acknowledged none", n)
	}
	fx.WantAll(last, 0, 150)
	fx.Must(errors.Join(first(), second(), wait()))
	ends, err := clusterpool.Groups(fx.Cluster()).RunEnds(fx.T.Context())
	if fx.Must(err); ends[fx.Behind("b")].Before(ends[fx.Source]) {
		fx.T.Errorf("the stage's source has not ended: %v", ends)
	}
	_, err = fx.DB.Run(fx.T.Context(), fx.Behind("a"), client.RunOptions{})
	fx.ExpectError(err, wire.ErrConflict, "write the run to paced")
}

func runEndsWithoutForwardedFrames(fx *runtest.Fixture) {
	last, first := fx.Stage("b", "a", false), fx.Stage("a", "", true)
	_, wait := runtest.PutAll(fx.Start("b"), 70)
	fx.WantAll(first, 0, 70)
	fx.WantAll(last, 0, 0)
	fx.Must(wait())
}

// runAwaitsChainByDefault starts the stage last, so its reader has yet to join when the run sees it.
func runAwaitsChainByDefault(fx *runtest.Fixture) {
	last := fx.Stage("b", "a", false)
	var writing errgroup.Group
	writing.Go(func() error {
		run, err := fx.DB.Run(fx.T.Context(), fx.Source, client.RunOptions{})
		if err != nil {
			return err
		}
		_, wait := runtest.PutAll(run, 20)
		return wait()
	})
	fx.AwaitRun()
	fx.Must(runtest.ForwardAll(fx.T, fx.Stage("a", "", true))())
	fx.WantAll(last, 0, 20)
	fx.Must(writing.Wait())
}

func runAwaitsEarlierStages(fx *runtest.Fixture) {
	_, err := fx.DB.Client().CreateGroup(fx.T.Context(), wire.CreateGroup{Name: fx.Group("a"), Sources: []string{string(fx.Source)}, Forward: true})
	fx.Must(err)
	last := fx.Stage("b", "a", false)
	missing := make(chan []wire.GroupName, 9)
	var writing errgroup.Group
	writing.Go(func() error {
		run, err := fx.DB.Run(fx.T.Context(), fx.Source, client.RunOptions{WaitFor: []wire.GroupName{fx.Group("b")}, Waiting: func(m []wire.GroupName) { missing <- m }})
		if err != nil {
			close(missing)
			return err
		}
		missing <- nil
		_, wait := runtest.PutAll(run, 5)
		return wait()
	})
	if got := fmt.Sprint(<-missing); got != "[before-a]" {
		fx.T.Fatalf("the run misses %s", got)
	}
	fx.Must(runtest.ForwardAll(fx.T, fx.Stage("a", "", true))())
	fx.WantAll(last, 0, 5)
	fx.Must(writing.Wait())
}

// runsEndApartBehindStage lets a run fail before its stage has forwarded a frame, and repeats it at once.
func runsEndApartBehindStage(fx *runtest.Fixture) {
	last, first := fx.Stage("g", "a", false), fx.Stage("a", "", true)
	fx.Store(0, 10, fx.Group("g")).Abort(errors.New("stopped"))
	wait := runtest.Finishing(fx.Store(10, 30, fx.Group("g")))
	fx.Leave(last)
	fx.ExpectError(runtest.ForwardAll(fx.T, first)(), client.ErrRunFailed, "stopped")
	first.Close()
	fx.Must(runtest.ForwardAll(fx.T, fx.Stage("a", "", true))())
	last = fx.Stage("g", "a", false)
	fx.WantFailure(last, 0, 10, "stopped")
	fx.Leave(last)
	fx.WantAll(fx.Stage("g", "a", false), 10, 30)
	fx.Must(wait())
}

func runFailsBehindStage(fx *runtest.Fixture) {
	last, first := fx.Stage("b", "a", false), fx.Stage("a", "", true)
	_, wait := runtest.PutAll(fx.Start("b"), 1)
	for range groupstore.MaxFailures {
		got, err := first.Take(fx.T.Context(), 1)
		fx.Must(err)
		fx.Must(got[0].NackAfter(fx.T.Context(), 0))
	}
	fx.WantFailure(last, 0, 0, "poison-a has not acknowledged 1 of")
	fx.ExpectError(wait(), client.ErrRunFailed, "poison-a")
}

// runEndPassesLateStage starts a stage during a run.
func runEndPassesLateStage(fx *runtest.Fixture) {
	awaited := fx.Join("g", client.Consume{})
	run := fx.Start("g")
	first, last := runtest.ForwardAll(fx.T, fx.Stage("a", "", true)), fx.Stage("b", "a", false)
	_, wait := runtest.PutAll(run, 1)
	fx.WantAll(awaited, 0, 1)
	fx.WantAll(last, 0, 1)
	fx.Must(errors.Join(first(), wait()))
}

func loopWaitsForUnmatchedPattern(fx *runtest.Fixture) {
	c := fx.Join("g", client.Consume{Sources: []string{"pattern-*"}})
	fx.Must(fx.Start().Finish(nil))
	brief, cancel := context.WithTimeout(fx.T.Context(), 200*time.Millisecond)
	defer cancel()
	_, err := c.Take(brief, 1)
	fx.ExpectError(err, context.DeadlineExceeded)
	_, wait := runtest.PutAll(fx.Sibling("2", "c1").Start(), 2)
	fx.WantAll(c, 0, 2)
	fx.Must(wait())
}

func runFailsIfStageSkipsBranch(fx *runtest.Fixture) {
	fx.Stage("a", "", true)
	fx.Stage("b", "", true)
	both := []string{string(fx.Group("a")) + ".*", string(fx.Group("b")) + ".*"}
	fx.Consume(client.Consume{Sources: both, Group: fx.Group("c"), Forward: true})

	_, err := fx.DB.Run(fx.T.Context(), fx.Source, client.RunOptions{WaitFor: []wire.GroupName{fx.Group("c")}})
	fx.ExpectError(err, client.ErrRunFailed, "the stage branches-c skips branches-", "narrow its patterns")
}
