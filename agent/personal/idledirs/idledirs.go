// Package idledirs finds the directories of a personal agent whose buckets do not change. The agent's periodic work
// skips them, and their databases hold no connections. A user gathers hundreds, and works in few.
//
// A read leaves a bucket idle. A write to its database, damage, or a change of its row in Raft ends that at once.
package idledirs

import (
	"context"
	"log/slog"
	"net/url"
	"runtime/debug"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/dirbucket"
	"github.com/framedb/framedb/internal/persistent/sqlitedb"
)

const (
	// idleAfter lets each periodic task see a bucket's last change. The slowest one runs every 10 s.
	idleAfter = 20 * time.Second
	// suspendInterval is the least time for which the connections stay open after a read.
	suspendInterval = 5 * time.Second
)

// Tracker is safe for concurrent use. A nil Tracker finds no bucket idle.
type Tracker struct {
	Files *sqlitedb.Files
	// Instances returns all persistent instances.
	Instances func() []*wire.PersistentInstance
	Logger    *slog.Logger

	mu   sync.Mutex
	rows map[wire.FrameDBID]row // guarded by mu
}

// row is what follows from one version of a bucket's row in Raft.
type row struct {
	index  uint64
	seenAt time.Time
	// file is empty unless the bucket may become idle.
	file string
}

// IsIdle reports whether periodic work may skip an instance.
func (t *Tracker) IsIdle(p *wire.PersistentInstance) bool {
	if t == nil {
		return false
	}

	known := t.rowOf(p)
	if known.file == "" || time.Since(known.seenAt) < idleAfter {
		return false
	}

	since, isSound := t.Files.UnchangedSince(known.file)
	return isSound && time.Since(since) >= idleAfter
}

func (t *Tracker) rowOf(p *wire.PersistentInstance) row {
	t.mu.Lock()
	defer t.mu.Unlock()

	known, found := t.rows[p.ID]
	if found && known.index == p.ModifyIndex {
		return known
	}

	known = row{index: p.ModifyIndex, seenAt: time.Now()}
	if dirbucket.LinkOf(p) != nil && p.Status.Phase == wire.PhaseReady && p.Backup == nil {
		known.file = fileOf(p)
	}

	if t.rows == nil {
		t.rows = map[wire.FrameDBID]row{}
	}
	t.rows[p.ID] = known
	return known
}

// fileOf returns "" for a database that is not in SQLite.
func fileOf(p *wire.PersistentInstance) string {
	place, err := url.Parse(p.Status.URL)
	if err != nil || p.Status.Engine != wire.EngineSQLite {
		return ""
	}
	return place.Path
}

// Run suspends the databases of idle buckets until ctx ends.
func (t *Tracker) Run(ctx context.Context) {
	for retry.Sleep(ctx, retry.NextTick(suspendInterval)) {
		if t.suspend() {
			debug.FreeOSMemory() // an idle agent would not collect its garbage for minutes
		}
	}
}

func (t *Tracker) suspend() (hasSuspended bool) {
	for _, p := range t.Instances() {
		if !t.IsIdle(p) {
			continue
		}

		isSuspended, err := t.Files.Suspend(t.rowOf(p).file)
		if err != nil {
			t.Logger.Warn("an idle database could not be closed", "framedb_id", p.ID, "err", err)
		}
		hasSuspended = hasSuspended || isSuspended
	}
	return hasSuspended
}
