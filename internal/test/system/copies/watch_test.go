package copies

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestWatchMissesNothingInAMoveAGrowthAndAFailover(t *testing.T) {
	t.Parallel()
	s := newBucketSite(t)
	s.createBucket("--node n1")
	hasSeen := s.watch()

	var stops []func() []error
	for range 8 / writerCount {
		stops = append(stops, s.write())
	}

	s.Agents[0].Framedb("bucket move "+instance+" --to n2 --wait 5m", 0)
	s.awaitPuts()
	s.Agents[0].Framedb("bucket update "+instance+" --copies 3 --wait 5m", 0, "3/3")
	s.awaitPuts()
	active, _ := s.roles()
	active.PowerOff()
	s.awaitPuts()

	for _, stop := range stops {
		stop()
	}
	agenttest.Must(t, testkit.Try(patience, func() error {
		for key := range s.ledger {
			if !hasSeen(key) {
				return fmt.Errorf("the watch lacks %s, of %d objects", key, len(s.ledger))
			}
		}
		return nil
	}))
}

// watch follows the bucket until the test ends. After each 100 objects, it resumes from its cursor as a new program would.
func (s *site) watch() (hasSeen func(objects.Key) bool) {
	cfg := agenttest.Config(s.Agents...)
	cfg.RetryFor = patience
	api, err := client.New(cfg)
	agenttest.Must(s.t, err)

	var seen sync.Map
	opts := client.WatchOptions{Existing: true}
	follow := func(ctx context.Context) error {
		entries, err := api.WatchObjects(ctx, instance, "key-", opts)
		if err != nil {
			return err
		}

		count := 0
		for entry, err := range entries {
			if err != nil {
				return err
			}
			if _, isRepeated := seen.Swap(entry.Key, true); isRepeated || entry.Restarted {
				return fmt.Errorf("got %+v, want each object once and no restart", entry)
			}

			opts.After = entry.Cursor
			if count++; count == 100 {
				break
			}
		}
		return nil
	}

	var watcher sync.WaitGroup
	watcher.Go(func() {
		defer api.Close()
		for ctx := s.t.Context(); ctx.Err() == nil; {
			if err := follow(ctx); err != nil && ctx.Err() == nil {
				s.t.Errorf("the watch has ended: %v", err)
				return
			}
		}
	})
	s.t.Cleanup(watcher.Wait)

	return func(key objects.Key) bool {
		_, found := seen.Load(key)
		return found || s.t.Failed()
	}
}
