package runs_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/runtest"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

func TestVideoRunsDeliverEveryFrameOrReportFailure(t *testing.T) {
	t.Parallel()
	runtest.StartAgent(t).RunAll(t, map[string]func(*runtest.Fixture){
		"Defaults":  runAwaitsDefaults,
		"Refusals":  runRefusals,
		"Abandoned": runWithoutConsumer,
		"Unmapped":  runOfUnmappedSource,
	})
}

func runAwaitsDefaults(fx *runtest.Fixture) {
	_, err := fx.DB.Client().CreateGroup(fx.T.Context(), wire.CreateGroup{Name: fx.Group("declared"), Sources: []string{string(fx.Source)}})
	fx.Must(err)
	fx.Join("gone", client.Consume{}).Close()
	testkit.Until(fx.T, "the consumer has left", testkit.Holds(func() bool {
		g, err := clusterpool.Groups(fx.Cluster()).GroupState(fx.T.Context(), fx.Group("gone"))
		return err == nil && len(g.Consumers) == 0
	}))
	fx.Join("", client.Consume{})
	named, missing := fx.Join("named", client.Consume{}), make(chan []wire.GroupName, 9)
	var writing errgroup.Group
	writing.Go(func() error {
		run, err := fx.DB.Run(fx.T.Context(), fx.Source, client.RunOptions{Waiting: func(m []wire.GroupName) { missing <- m }})
		if err != nil {
			return err
		}
		if got := fmt.Sprint(run.Awaited()); got != "[defaults-declared defaults-named]" {
			fx.T.Errorf("the run waits for %s", got)
		}
		_, wait := runtest.PutAll(run, 5)
		return wait()
	})
	if got := fmt.Sprint(<-missing); got != "[defaults-declared]" {
		fx.T.Errorf("the run misses %s", got)
	}
	declared := fx.Join("declared", client.Consume{})
	fx.WantAll(named, 0, 5) // its end does not wait for the other group
	fx.WantAll(declared, 0, 5)
	fx.Must(writing.Wait())
}

func runRefusals(fx *runtest.Fixture) {
	start := func(source wire.SourceID) error {
		_, err := fx.DB.Run(fx.T.Context(), source, client.RunOptions{})
		return err
	}
	fx.ExpectError(start("unknown"), wire.ErrNotFound, "framedb source map unknown --groups")
	_, err := fx.DB.Client().CreateMapping(fx.T.Context(), "plain", wire.CreateMapping{NodeTag: "node-1", Cluster: "c1"})
	fx.Must(err)
	fx.ExpectError(start("plain"), wire.ErrConflict, "--groups")
	c := fx.Join("g", client.Consume{})
	run := fx.Start()
	fx.ExpectError(run.Put(ingest.Frame{}), wire.ErrInvalidArgument)
	fx.Must(run.Put(runtest.Numbered(0)))
	fx.AwaitWaiting("g", 1)
	run.Abort(errors.New("no \x1b[2J disk"))
	n, err := runtest.Drain(c, 0)
	if fx.ExpectError(err, client.ErrRunFailed, "no  [2J disk"); n != 1 {
		fx.T.Errorf("%d frames came before the end, want 1", n)
	}
}

func runWithoutConsumer(fx *runtest.Fixture) {
	c := fx.Join("g", client.Consume{})
	_, wait := runtest.PutAll(fx.Start(), 100)
	fx.AwaitWaiting("g", wire.RunWindow)
	c.Close()
	fx.Age("alone")
	fx.ExpectError(wait(), client.ErrRunFailed, "abandoned-g has had no consumer for ten minutes")
	fx.AwaitWaiting("g", 1) // keep_last applies again
}

func runOfUnmappedSource(fx *runtest.Fixture) {
	c := fx.Join("g", client.Consume{})
	run := fx.Start()
	fx.Must(run.Put(runtest.Numbered(0)))
	_, err := c.Take(fx.T.Context(), 1)
	fx.Must(err)
	testkit.Until(fx.T, "the consumer knows the run", testkit.Holds(func() bool {
		return len(fx.Redis().Keys(fx.T.Context(), "framedb:witnesses:unmapped:*").Val()) > 0
	}))
	_, err = fx.DB.Client().RemoveMapping(fx.T.Context(), fx.Source, "node-1")
	fx.Must(err)
	fx.ExpectError(run.Finish(nil), client.ErrRunFailed, "unmapped")
	_, err = runtest.Drain(c, 1)
	fx.ExpectError(err, client.ErrRunFailed) // from the writer's agent or the cluster's owner
}

func TestRunsEndApart(t *testing.T) {
	t.Parallel()
	runtest.StartAgent(t).RunAll(t, map[string]func(*runtest.Fixture){
		"Unnamed": runWaitsForConsumerOfItsSource,
	})
}

// runWaitsForConsumerOfItsSource has a spread group whose only consumer names another source.
func runWaitsForConsumerOfItsSource(fx *runtest.Fixture) {
	other := fx.Sibling("2", "c1")
	fx.Leave(fx.Join("g", client.Consume{Spread: true}))
	c, err := fx.DB.Consume(fx.T.Context(), client.Consume{Sources: []string{string(other.Source)}, Group: fx.Group("g"), Spread: true})
	fx.Must(err)
	defer c.Close()
	ctx, cancel := context.WithCancel(fx.T.Context())
	defer cancel()
	_, err = fx.DB.Run(ctx, fx.Source, client.RunOptions{WaitFor: []wire.GroupName{fx.Group("g")}, Waiting: func([]wire.GroupName) { cancel() }})
	fx.ExpectError(err, context.Canceled)
}
