package redisstore_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// movingMaster is a master that another server replaces after some calls.
type movingMaster struct {
	first, then *redis.Client
	calls       atomic.Int64 // calls left before the switch
}

func (m *movingMaster) Redis(context.Context) (*redis.Client, error) {
	if m.calls.Add(-1) >= 0 {
		return m.first, nil
	}
	return m.then, nil
}

// A listing that switches servers halfway either returns all objects or asks the caller to
// start again.
func TestListIsCompleteOrFailsAfterFailover(t *testing.T) {
	t.Parallel()
	const many = 3000
	m := &movingMaster{first: redistest.Start(t).Client(), then: redistest.Start(t).Client()}
	for _, rdb := range []*redis.Client{m.first, m.then} {
		var pairs []any
		for i := range many {
			pairs = append(pairs, fmt.Sprint("o", i), "x")
		}
		if err := rdb.MSet(t.Context(), pairs...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	store := objects.New(redisstore.New(redisstore.Config{Master: m}))
	for _, c := range []struct {
		calls, limit int
		interrupted  bool
	}{{calls: 1, limit: 100, interrupted: true}, {calls: 1, limit: 1000, interrupted: true}, {calls: 0, limit: 1000}} {
		m.calls.Store(int64(c.calls))
		seen := map[objects.Key]bool{}
		opts := objects.ListOptions{Limit: c.limit}
		for {
			page, err := store.List(t.Context(), opts)
			if err != nil {
				if !errors.Is(err, wire.ErrConflict) || wire.AsError(err).Field != "cursor" || !c.interrupted {
					t.Errorf("%+v: %v", c, err)
				}
				break
			}
			for _, o := range page.Objects {
				seen[o.Key] = true
			}
			if opts.Cursor = page.Next; opts.Cursor == "" {
				if len(seen) != many || c.interrupted {
					t.Errorf("%+v: the listing ends with %d of %d objects", c, len(seen), many)
				}
				break
			}
		}
	}
}

// A failover during the first page restarts the listing automatically.
func TestFirstPageRestartsAfterFailover(t *testing.T) {
	t.Parallel()
	m := &movingMaster{first: redistest.Start(t).Client(), then: redistest.Start(t).Client()}
	for i, rdb := range []*redis.Client{m.first, m.then} {
		var pairs []any
		for n := range 900 {
			pairs = append(pairs, fmt.Sprint("other", n), "x")
		}
		pairs = append(pairs, "o/both", "x", fmt.Sprint("o/", i), "x")
		if err := rdb.MSet(t.Context(), pairs...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	store := objects.New(redisstore.New(redisstore.Config{Master: m}))
	for calls := range int64(12) {
		m.calls.Store(calls)
		page, err := store.List(t.Context(), objects.ListOptions{Prefix: "o/", Limit: 100})
		if err != nil || len(page.Objects) != 2 || page.Next != "" {
			t.Errorf("after %d calls: %+v, %v", calls, page, err)
		}
	}
}
