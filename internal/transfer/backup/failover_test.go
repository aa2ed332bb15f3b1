package backup_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/internal/transfer/backup"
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

// Whenever the failover happens, the backup contains exactly the new master's objects.
func TestBackupIsConsistentAcrossFailover(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const many = 1100 // more than a page
	m := &movingMaster{first: redistest.Start(t).Client(), then: redistest.Start(t).Client()}
	for i, rdb := range []*redis.Client{m.first, m.then} {
		var pairs []any
		for n := range many + 100*i { // the last ones came later
			pairs = append(pairs, fmt.Sprint("o", n), "x")
		}
		if err := rdb.MSet(t.Context(), pairs...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	repo := open(t, target(startS3(t)))
	store := objects.New(redisstore.New(redisstore.Config{Master: m}))
	for _, calls := range []int64{1, many, 2*many - 10} {
		m.calls.Store(calls)
		name := backup.Name(fmt.Sprint("after-", calls))
		if report := mustBackUp(t, repo, store, name); report.Objects != many+100 || report.Gone != 0 {
			t.Errorf("after %d calls: %d objects, %d gone", calls, report.Objects, report.Gone)
		}
	}
}

// TestBackupAndRestoreSurviveRedisRestart: it comes back at its address, with its data, in the
// middle of a backup and of a restore.
func TestBackupAndRestoreSurviveRedisRestart(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	servers := redistest.StartCluster(t, 1, "--appendonly", "yes", "--appendfsync", "always")
	c := frames.New(frames.Config{Password: redistest.Password}, "c1", servers.Members("c1"))
	t.Cleanup(func() { c.Close() })
	store := objects.New(redisstore.New(redisstore.Config{Master: c}))
	all := fill(t, store, "restart")
	repo := open(t, target(startS3(t)))
	var restarted atomic.Bool
	progress := func(p backup.Progress) {
		if p.Objects > 2 && restarted.CompareAndSwap(false, true) {
			servers.Servers[0].Kill()
			servers.Servers[0].Restart()
		}
	}
	report, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "one", Progress: progress})
	if err != nil || report.Objects != fillObjects || !restarted.Swap(false) {
		t.Fatalf("backup: %+v, %v", report, err)
	}
	for key := range all {
		if err := store.Delete(t.Context(), key, objects.Condition{}); err != nil {
			t.Fatal(err)
		}
	}
	restored, err := repo.Restore(t.Context(), source, "one", store, backup.RestoreOptions{Progress: progress})
	if err != nil || !restarted.Load() {
		t.Errorf("restore: %+v, %v", restored, err)
	}
	for key, data := range all {
		expect(t, store, key, data)
	}
}
