package manifest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// parallel is the number of requests in flight, so that Raft writes several with one sync.
const parallel = 16

// Apply makes the changes and returns those that it made, in the plan's order. After a
// failure it starts no more. It calls progress with their number, from one goroutine at a time.
func (p *Plan) Apply(ctx context.Context, c *client.Client, progress func(done int)) (applied []Change, err error) {
	var mu sync.Mutex
	count := 0
	awaited := false
	for rest := p.Changes; len(rest) > 0 && err == nil; {
		stage := firstStage(rest)
		rest = rest[len(stage):]
		if !awaited && slices.ContainsFunc(stage, func(c Change) bool { return c.places != "" }) {
			awaitNewClusters(ctx, c, applied)
			awaited = true
		}
		done := make([]bool, len(stage))
		g, failed := errgroup.WithContext(ctx)
		g.SetLimit(parallel)
		for i, change := range stage {
			g.Go(func() error {
				if failed.Err() != nil {
					return failed.Err()
				}
				if err := change.run(ctx, c); err != nil { // with ctx, so that another's failure leaves no outcome unknown
					return fmt.Errorf("%s %s %s: %w", change.Action, change.Kind, change.Name, err)
				}
				mu.Lock()
				defer mu.Unlock()
				done[i], count = true, count+1
				progress(count)
				return nil
			})
		}
		err = g.Wait()
		for i, change := range stage {
			if done[i] {
				applied = append(applied, change)
			}
		}
	}
	return applied, err
}

// firstStage returns the leading changes that do not depend on each other.
func firstStage(changes []Change) []Change {
	for i, c := range changes {
		if c.Kind != changes[0].Kind || (c.Action == Remove) != (changes[0].Action == Remove) {
			return changes[:i]
		}
	}
	return changes
}

const (
	// startTimeout is how long placed mappings wait for new clusters, and startPoll how often
	// they check.
	startTimeout = 2 * time.Minute
	startPoll    = 200 * time.Millisecond
)

// awaitNewClusters waits until the created clusters have started. Otherwise the first to be ready
// would get all placed sources. After startTimeout, the agent chooses among those that are ready.
func awaitNewClusters(ctx context.Context, c *client.Client, applied []Change) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()

	for _, change := range applied {
		if change.Kind != KindCluster || change.Action != Create {
			continue
		}

		for {
			cluster, err := c.Cluster(ctx, wire.ClusterName(change.Name))
			if err != nil || cluster.Status.Phase != wire.PhaseCreating || !retry.Sleep(ctx, startPoll) {
				break
			}
		}
	}
}
