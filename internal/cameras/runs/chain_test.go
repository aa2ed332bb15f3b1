package runs_test

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/runtest"
)

func TestRestartedJobAwaitsItsFormerGroups(t *testing.T) {
	t.Parallel()
	fx := runtest.StartAgent(t).Fixture(t)
	job, both := rand.Text(), []wire.GroupName{fx.Group("back"), fx.Group("g")}
	fx.Join("back", client.Consume{})
	late := fx.Join("g", client.Consume{})
	fx.StartWith(client.RunOptions{Job: job, WaitFor: both}).Abort(errors.New("killed"))
	fx.Leave(late)

	// The late group returns only once the run has missed it.
	rejoin := func(missing []wire.GroupName) {
		if slices.Contains(missing, fx.Group("g")) {
			fx.Join("g", client.Consume{})
		}
	}
	run := fx.StartWith(client.RunOptions{Job: job, Waiting: rejoin})
	if got := run.Awaited(); !slices.Equal(got, both) {
		t.Errorf("got the awaited groups %v, want %v", got, both)
	}
}

func TestRunAwaitsReadersOfStages(t *testing.T) {
	t.Parallel()
	fx := runtest.StartAgent(t).Fixture(t)
	fx.Stage("a", "", true)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var unread []wire.GroupName
	_, err := fx.DB.Run(ctx, fx.Source, client.RunOptions{AwaitReaders: func(stages []wire.GroupName) {
		unread = stages
		cancel()
	}})

	fx.ExpectError(err, context.Canceled)
	if want := []wire.GroupName{fx.Group("a")}; !slices.Equal(unread, want) {
		t.Errorf("got the stages %v without readers, want %v", unread, want)
	}
}
