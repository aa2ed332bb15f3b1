package ingest

import (
	"errors"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

// TestQueueDrainsWhenRedisIsFull: its elements may be what fills it. Frames go to
// the agent's disk then, and producers can push again.
func TestQueueDrainsWhenRedisIsFull(t *testing.T) {
	t.Parallel()
	for kind, add := range queueKinds(t) {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			b := newFixture(t, nil)
			rdb := b.rdb()
			n := 0
			for ; n < 50; n++ {
				if err := add(rdb, encoded(frame(source, n))); err != nil {
					t.Fatal(err)
				}
			}
			if err := add(rdb, strings.Repeat("nonsense", 1000)); err != nil {
				t.Fatal(err)
			}
			if err := rdb.ConfigSet(t.Context(), "maxmemory", "1").Err(); err != nil {
				t.Fatal(err)
			}
			if err := add(rdb, "x"); !redis.IsOOMError(err) {
				t.Fatalf("it is not full: %v", err)
			}
			b.fetching(Input{Kind: kind, Cluster: "c1", Key: "q"})
			b.length("q", 0)
			b.length("q:taken:agent", 0)
			b.length("q:bad", 1)
			b.eventually("the frames are on disk", func() error {
				if bl := b.service.Backlog(source); bl.SpoolFrames != uint64(n) {
					return errors.New("not all")
				}
				return nil
			})
			if err := rdb.ConfigSet(t.Context(), "maxmemory", "0").Err(); err != nil {
				t.Fatal(err)
			}
			b.stored(0, n)
		})
	}
}
