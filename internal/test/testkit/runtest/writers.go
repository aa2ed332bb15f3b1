package runtest

import (
	"context"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// Start starts a run that awaits the given groups of the fixture, or else the default ones.
func (fx *Fixture) Start(groups ...string) *client.Run {
	fx.T.Helper()
	var opts client.RunOptions
	for _, g := range groups {
		opts.WaitFor = append(opts.WaitFor, fx.Group(g))
	}
	return fx.StartWith(opts)
}

// StartWith starts a run that ends with the test at the latest.
func (fx *Fixture) StartWith(opts client.RunOptions) *client.Run {
	fx.T.Helper()
	ctx, cancel := context.WithTimeout(fx.T.Context(), 3*testkit.PollTimeout)
	fx.T.Cleanup(cancel)

	run, err := fx.DB.Run(ctx, fx.Source, opts)
	fx.Must(err)
	fx.T.Cleanup(func() { run.Abort(nil) })
	return run
}

// Store starts a run, writes the frames from first to before end, and waits until they are stored.
func (fx *Fixture) Store(first, end int, groups ...wire.GroupName) *client.Run {
	fx.T.Helper()
	var stored atomic.Int64
	run := fx.StartWith(client.RunOptions{WaitFor: groups, Each: func(ingest.Result) { stored.Add(1) }})
	for n := first; n < end; n++ {
		fx.Must(run.Put(Numbered(n)))
	}

	testkit.Until(fx.T, "the frames are stored", testkit.Holds(func() bool { return stored.Load() == int64(end-first) }))
	return run
}

// Numbered returns the frame that [Drain] expects as number n.
func Numbered(n int) ingest.Frame {
	return ingest.Frame{Sizes: []ingest.Size{{Name: "8x8", Data: fmt.Append(nil, "frame ", n)}}}
}

// PutAll writes n frames in the background and ends the run.
func PutAll(run *client.Run, n int) (written *atomic.Int64, wait func() error) {
	written = new(atomic.Int64)
	var writing errgroup.Group
	writing.Go(func() error {
		for i := range n {
			if err := run.Put(Numbered(i)); err != nil {
				return err
			}
			written.Add(1)
		}
		return run.Finish(nil)
	})
	return written, writing.Wait
}

// Finishing ends a run in the background.
func Finishing(run *client.Run) (wait func() error) {
	_, wait = PutAll(run, 0)
	return wait
}
