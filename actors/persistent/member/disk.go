package member

import (
	"context"
	"time"

	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/copies"
)

const (
	// probeEvery is the pause between two probes of a running member's disk.
	probeEvery = 5 * time.Second
	// hangTimeout is how long a probe may take before the server is killed.
	hangTimeout = 20 * time.Second
	// sizeEvery is the pause between two measurements of a database.
	sizeEvery = 10 * time.Second
)

// size returns the size of the database for a report.
func (m *member) size(state copies.State) int64 {
	last := m.stored.Reports[m.Node]
	if state == last.State && time.Since(m.sizedAt) < sizeEvery {
		return last.Size
	}

	m.sizedAt = time.Now()
	return copies.SizeToReport(last.Size, m.server.Dir.Size())
}

// watchDisk kills the server if its disk hangs while two other members are complete. Galera would call such
// a member synced, and stop all writes for it. This has a goroutine of its own, because the steps use the disk.
func (m *member) watchDisk(ctx context.Context) {
	guard := hang.Guard{Limit: hangTimeout}

	for retry.Sleep(ctx, probeEvery) {
		dir := m.dispensable.Load()
		if dir == nil {
			continue
		}

		probe := func() { _ = dir.Probe() } // a disk that refuses a write does not hang
		if guard.Do(ctx, probe) != hang.ErrStalled {
			continue
		}

		for hangs := true; hangs; hangs = retry.Sleep(ctx, hangTimeout) && guard.Hangs() {
			if m.dispensable.Swap(nil) == nil {
				continue
			}

			m.log.Error("killing the member on this node, because its disk hangs", "dir", *dir, "timeout", hangTimeout)
			if err := m.Host.Kill(ctx, m.folder); err != nil {
				m.log.Warn("the member on this node has not ended yet", "err", err)
			}
		}
	}
}
