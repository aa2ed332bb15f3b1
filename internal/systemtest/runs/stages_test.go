package runs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/clusterpool"
	"github.com/framedb/framedb/internal/groupstore"
	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/internal/testkit/videotest"
)

func TestRunsCoverStages(t *testing.T) {
	t.Parallel()
	p := agenttest.NewPipeline(t)
	for name, test := range map[string]func(*runFixture){
		"Paced": runIsPacedByLastStage, "Nothing": runEndsWithoutForwardedFrames, "Default": runAwaitsChainByDefault, "Before": runAwaitsEarlierStages,
		"Repeated": runsEndApartBehindStage, "Poison": runFailsBehindStage, "Late": runEndPassesLateStage, "Shell": runThroughShellStage,
		"Pattern": loopWaitsForUnmatchedPattern, "Branches": runFailsIfStageSkipsBranch,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newRunFixture(p, t))
		})
	}
}

// stage starts a consumer with UntilEnd that reads what another group forwards, or the source if after is empty.
func (fx *runFixture) stage(group, after string, forward bool) *client.Consumer {
	fx.t.Helper()
	if after == "" {
		return fx.join(group, client.Consume{Forward: forward})
	}
	return fx.consume(client.Consume{Sources: []string{string(fx.group(after)) + ".*"}, Group: fx.group(group), Forward: forward, UntilEnd: true})
}

func (fx *runFixture) behind(group string) wire.SourceID {
	return wire.Stage{Group: fx.group(group), Origin: fx.source}.Source()
}

// forwardAll forwards the frames of a loop in the background.
func forwardAll(t *testing.T, c *client.Consumer) (wait func() error) {
	var loop errgroup.Group
	loop.Go(func() error {
		for f, err := range c.All() {
			if err == nil {
				err = f.Forward(t.Context(), nil)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return loop.Wait
}

func runIsPacedByLastStage(fx *runFixture) {
	last := fx.stage("c", "b", false)
	second, first := forwardAll(fx.t, fx.stage("b", "a", true)), forwardAll(fx.t, fx.stage("a", "", true))
	run := fx.start("c")
	if got := fmt.Sprint(run.Awaited()); got != "[paced-a paced-b paced-c]" {
		fx.t.Errorf("the run waits for %s", got)
	}
	written, wait := putAll(run, 150)
	polltest.Until(fx.t, "the window waits for the last group", polltest.Holds(func() bool {
		return fx.redis().LLen(fx.t.Context(), groupstore.WaitingKey(fx.group("c"), fx.behind("b"))).Val() == wire.RunWindow
	}))
	if n := written.Load(); n > wire.RunWindow {
		fx.t.Errorf("%d frames are written while the last group has acknowledged none", n)
	}
	fx.wantAll(last, 0, 150)
	fx.must(errors.Join(first(), second(), wait()))
	ends, err := clusterpool.Groups(fx.cluster()).RunEnds(fx.t.Context())
	if fx.must(err); ends[fx.behind("b")].Before(ends[fx.source]) {
		fx.t.Errorf("the stage's source has not ended: %v", ends)
	}
	_, err = fx.DB.Run(fx.t.Context(), fx.behind("a"), client.RunOptions{})
	fx.expectError(err, wire.ErrConflict, "write the run to paced")
}

func runEndsWithoutForwardedFrames(fx *runFixture) {
	last, first := fx.stage("b", "a", false), fx.stage("a", "", true)
	_, wait := putAll(fx.start("b"), 70)
	fx.wantAll(first, 0, 70)
	fx.wantAll(last, 0, 0)
	fx.must(wait())
}

// runAwaitsChainByDefault starts the stage last, so its reader has yet to join when the run sees it.
func runAwaitsChainByDefault(fx *runFixture) {
	last := fx.stage("b", "a", false)
	var writing errgroup.Group
	writing.Go(func() error {
		run, err := fx.DB.Run(fx.t.Context(), fx.source, client.RunOptions{})
		if err != nil {
			return err
		}
		_, wait := putAll(run, 20)
		return wait()
	})
	fx.awaitRun()
	fx.must(forwardAll(fx.t, fx.stage("a", "", true))())
	fx.wantAll(last, 0, 20)
	fx.must(writing.Wait())
}

func runAwaitsEarlierStages(fx *runFixture) {
	_, err := fx.DB.Client().CreateGroup(fx.t.Context(), wire.CreateGroup{Name: fx.group("a"), Sources: []string{string(fx.source)}, Forward: true})
	fx.must(err)
	last := fx.stage("b", "a", false)
	missing := make(chan []wire.GroupName, 9)
	var writing errgroup.Group
	writing.Go(func() error {
		run, err := fx.DB.Run(fx.t.Context(), fx.source, client.RunOptions{WaitFor: []wire.GroupName{fx.group("b")}, Waiting: func(m []wire.GroupName) { missing <- m }})
		if err != nil {
			close(missing)
			return err
		}
		missing <- nil
		_, wait := putAll(run, 5)
		return wait()
	})
	if got := fmt.Sprint(<-missing); got != "[before-a]" {
		fx.t.Fatalf("the run misses %s", got)
	}
	fx.must(forwardAll(fx.t, fx.stage("a", "", true))())
	fx.wantAll(last, 0, 5)
	fx.must(writing.Wait())
}

// runsEndApartBehindStage lets a run fail before its stage has forwarded a frame, and repeats it at once.
func runsEndApartBehindStage(fx *runFixture) {
	last, first := fx.stage("g", "a", false), fx.stage("a", "", true)
	fx.store(0, 10, fx.group("g")).Abort(errors.New("stopped"))
	wait := finishing(fx.store(10, 30, fx.group("g")))
	fx.leave(last)
	fx.expectError(forwardAll(fx.t, first)(), client.ErrRunFailed, "stopped")
	first.Close()
	fx.must(forwardAll(fx.t, fx.stage("a", "", true))())
	last = fx.stage("g", "a", false)
	fx.wantFailure(last, 0, 10, "stopped")
	fx.leave(last)
	fx.wantAll(fx.stage("g", "a", false), 10, 30)
	fx.must(wait())
}

func runFailsBehindStage(fx *runFixture) {
	last, first := fx.stage("b", "a", false), fx.stage("a", "", true)
	_, wait := putAll(fx.start("b"), 1)
	for range groupstore.MaxFailures {
		got, err := first.Take(fx.t.Context(), 1)
		fx.must(err)
		fx.must(got[0].NackAfter(fx.t.Context(), 0))
	}
	fx.wantFailure(last, 0, 0, "poison-a has not acknowledged 1 of")
	fx.expectError(wait(), client.ErrRunFailed, "poison-a")
}

// runEndPassesLateStage starts a stage during a run.
func runEndPassesLateStage(fx *runFixture) {
	awaited := fx.join("g", client.Consume{})
	run := fx.start("g")
	first, last := forwardAll(fx.t, fx.stage("a", "", true)), fx.stage("b", "a", false)
	_, wait := putAll(run, 1)
	fx.wantAll(awaited, 0, 1)
	fx.wantAll(last, 0, 1)
	fx.must(errors.Join(first(), wait()))
}

func runThroughShellStage(fx *runFixture) {
	script := folder(fx.t, map[string][]byte{"detect": []byte(`echo '{"seen":true}'`)}) + "/detect"
	fx.must(os.Chmod(script, 0o700))
	out := fx.t.TempDir()
	last := fx.command("consume shell-a.* --group shell-b --until-end --dir "+out, 0)
	first := fx.command("consume shell --group shell-a --until-end --forward --exec "+script, 0)
	fx.command("ingest --source shell --wait-for shell-a,shell-b "+videotest.File(fx.t, videotest.Spec{Frames: 10}), 0, "groups shell-a, shell-b")()
	first()
	last()
	if files, _ := os.ReadDir(out); len(files) != 10 {
		fx.t.Errorf("the last group got %d of 10 frames", len(files))
	}
}

func loopWaitsForUnmatchedPattern(fx *runFixture) {
	c := fx.join("g", client.Consume{Sources: []string{"pattern-*"}})
	fx.must(fx.start().Finish(nil))
	brief, cancel := context.WithTimeout(fx.t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err := c.Take(brief, 1)
	fx.expectError(err, context.DeadlineExceeded)
	_, wait := putAll(fx.sibling("2", "c1").start(), 2)
	fx.wantAll(c, 0, 2)
	fx.must(wait())
}

func runFailsIfStageSkipsBranch(fx *runFixture) {
	fx.stage("a", "", true)
	fx.stage("b", "", true)
	both := []string{string(fx.group("a")) + ".*", string(fx.group("b")) + ".*"}
	fx.consume(client.Consume{Sources: both, Group: fx.group("c"), Forward: true})

	_, err := fx.DB.Run(fx.t.Context(), fx.source, client.RunOptions{WaitFor: []wire.GroupName{fx.group("c")}})
	fx.expectError(err, client.ErrRunFailed, "the stage branches-c skips branches-", "narrow its patterns")
}
