package checks

import (
	"context"
	"fmt"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
)

const (
	// recordPatience is how long a written body may wait for its record, before all records are looked for.
	recordPatience = time.Minute
	// recordPause is the least time between two searches for the missing records of a bucket.
	recordPause = 5 * time.Minute
)

// recordPass is the last search for the missing records of a bucket.
type recordPass struct {
	identity string
	at       time.Time
	// isStale is true if a record may have been left out since.
	isStale bool
	err     error
}

// Record writes the missing records of this node's buckets: once after the agent's start, and again
// after a put has left one out. It must not be called concurrently.
func (m *Monitor) Record(ctx context.Context, now time.Time) {
	overdue := m.service.cfg.Folders.TakeUnrecorded(now.Add(-recordPatience))

	m.mu.Lock()
	before := m.passes
	m.mu.Unlock()

	passes := map[wire.FrameDBID]recordPass{}
	for _, p := range m.kept() {
		pass := before[p.ID]
		if pass.identity != p.Bodies.Identity {
			pass = recordPass{identity: p.Bodies.Identity, isStale: true}
		}
		pass.isStale = pass.isStale || overdue[p.ID]

		dir := m.service.cfg.Folders.Dir(p)
		isDue := pass.isStale && now.Sub(pass.at) >= recordPause
		if isDue && dir != nil && p.Status.Phase == wire.PhaseReady {
			pass.at, pass.err = now, m.writeRecords(ctx, p.ID, dir)
			pass.isStale = pass.err != nil
		}
		passes[p.ID] = pass
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.passes = passes
}

func (m *Monitor) writeRecords(ctx context.Context, id wire.FrameDBID, dir *folders.Dir) error {
	return m.service.cfg.Catalogs(ctx, id, func(catalog bodies.Catalog) error {
		wasComplete, _ := dir.HasAllRecords() // WriteRecords reports the error
		written, err := folders.WriteRecords(ctx, catalog, dir)
		if err != nil && ctx.Err() == nil {
			m.log.Warn("not all files of a bucket have a record yet", "framedb_id", id, "written", written, "err", err)
		} else if err == nil && (written > 0 || !wasComplete) {
			m.log.Info("each file of a bucket has a record", "framedb_id", id, "written", written)
		}
		return err
	})
}

// observeRecord logs what the slow check has done to a record.
func (m *Monitor) observeRecord(id wire.FrameDBID, entry bodies.Entry, err error) {
	if err != nil {
		m.log.Warn("the slow check cannot write a record", "framedb_id", id, "key", entry.Key, "err", err)
	} else {
		m.log.Info("the slow check has written a record again", "framedb_id", id, "key", entry.Key)
	}
}

// recordsFinding is for a disk that refuses records. Other failures have findings of their own.
func recordsFinding(id wire.FrameDBID, failure folders.UnwrittenRecord) wire.Finding {
	return wire.Finding{Grade: wire.GradeWarning, Notice: true, Check: findings.FrameDBs, Storage: id,
		What:    fmt.Sprintf("a rebuild of bucket %s would miss objects: %v", id, failure),
		Remedy:  "The objects are intact. Mend the cause; the agent tries again every five minutes.",
		Command: "framedb bucket check " + string(id)}
}
