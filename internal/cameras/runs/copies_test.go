package runs_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/runtest"
)

// The run's share is 4 MiB. Five copies of that would overfill the cluster.
func TestRunThroughParallelStagesStaysWithinItsShare(t *testing.T) {
	t.Parallel()
	const stages, frames, frameBytes, fitting = 5, 20, 256 << 10, 3
	fx := runtest.StartAgent(t, "small").Fixture(t).Sibling("s", "small")

	var forwarders, readers []*client.Consumer
	for i := range stages {
		readers = append(readers, fx.Stage(fmt.Sprint("r", i), fmt.Sprint("s", i), false))
		forwarders = append(forwarders, fx.Stage(fmt.Sprint("s", i), "", true))
	}
	run := fx.Start("r0", "r1", "r2", "r3", "r4")

	var written atomic.Int64
	var work errgroup.Group
	work.Go(func() error {
		for range frames {
			if err := run.Put(ingest.Frame{Sizes: []ingest.Size{{Name: "8x8", Data: make([]byte, frameBytes)}}}); err != nil {
				return err
			}
			written.Add(1)
		}
		return run.Finish(nil)
	})

	testkit.Until(t, "the share is written", testkit.Holds(func() bool { return written.Load() >= fitting }))
	for i, stage := range forwarders {
		work.Go(runtest.ForwardAll(t, stage))
		queue := groupstore.WaitingKey(fx.Group(fmt.Sprint("r", i)), fx.Behind(fmt.Sprint("s", i)))
		testkit.Until(t, "the stage has made its copies", testkit.Holds(func() bool {
			return fx.Redis().LLen(t.Context(), queue).Val() >= fitting
		}))
	}
	if got := written.Load(); got != fitting {
		t.Errorf("got %d frames before any is finished, want the %d whose copies fit into the share", got, fitting)
	}

	for _, reader := range readers {
		work.Go(func() error {
			for _, err := range reader.All() {
				if err != nil {
					return err
				}
			}
			return nil
		})
	}
	fx.Must(work.Wait())
}
