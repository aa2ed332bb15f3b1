package member

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/buckets/checks"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/galera"
)

const (
	// slowCheckEvery is the pause between two steps of the slow check.
	slowCheckEvery = 5 * time.Minute
	// recheckEvery is the pause between two checks of a damaged database. The server may have rewritten the page.
	recheckEvery = time.Hour
	// checkPause follows a check that has found no damage, so that a server which keeps complaining causes few.
	checkPause = 5 * time.Second
)

// pageChecker reads the pages of a member's database. It has a goroutine of its own, because a check may take minutes.
type pageChecker struct {
	log *slog.Logger

	mu sync.Mutex
	// dir, state and wanted are what the member's latest step has seen. Guarded by mu.
	dir    galera.Dir
	state  copies.State
	wanted uint64
	// isSuspect asks for a check. Guarded by mu.
	isSuspect bool
	// passed is copies.Report.Passed. Guarded by mu.
	passed uint64
	// unnoted is damage that the disk has refused to take note of. Guarded by mu.
	unnoted string
	// logged is the damage of the latest report. Guarded by mu.
	logged string
}

// complete adds what is known of the pages to a report, and takes note of what the checks need.
func (c *pageChecker) complete(report *copies.Report, dir galera.Dir, wanted uint64) {
	damage := dir.Damage()

	c.mu.Lock()
	defer c.mu.Unlock()

	hasFailed := report.State == copies.Failed || (report.State == copies.Stopped && report.Problem != "")
	c.isSuspect = c.isSuspect || (hasFailed && report.State != c.state)
	c.dir, c.state, c.wanted = dir, report.State, wanted

	report.Damage, report.Passed = cmp.Or(damage, c.unnoted), c.passed

	// A check of the bucket and a full copy find damage too, so it is logged here and not by the checker's own checks.
	if report.Damage != "" && report.Damage != c.logged {
		c.log.Error("the database of the member on this node is damaged; check its disk", "dir", dir, "err", report.Damage)
	}
	c.logged = report.Damage
}

// forget follows the replacement of the database.
func (c *pageChecker) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unnoted = ""
}

func (c *pageChecker) run(ctx context.Context) {
	var logOffset int64
	checkedAt, steppedAt := time.Time{}, time.Now()

	for retry.Sleep(ctx, stepEvery) {
		c.mu.Lock()
		dir, state, wanted := c.dir, c.state, c.wanted
		isAwaited := state == copies.Running && wanted > c.passed
		c.mu.Unlock()

		// The pages of a server that starts are being recovered or replaced.
		if dir == "" || state == copies.Starting || state == copies.Recovering {
			continue
		}

		pause, isDue := checkPause, isAwaited
		if dir.Damage() != "" {
			pause, isDue = recheckEvery, state == copies.Running
		}
		if time.Since(checkedAt) < pause {
			continue
		}

		var hasComplained bool
		hasComplained, logOffset = dir.HasComplained(logOffset)

		switch {
		case c.takeSuspicion() || hasComplained || isDue:
			c.note(ctx, dir, dir.Check(ctx), wanted)
			checkedAt = time.Now()
		case state == copies.Running && time.Since(steppedAt) >= slowCheckEvery:
			share := float64(min(time.Since(steppedAt), time.Hour)) / float64(checks.SlowCheckPeriod)
			steppedAt = time.Now()
			if err := dir.CheckShare(ctx, share); err != nil {
				c.note(ctx, dir, err, 0)
			}
		}
	}
}

func (c *pageChecker) takeSuspicion() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	isSuspect := c.isSuspect
	c.isSuspect = false
	return isSuspect
}

// note takes the result of a check, which began when number was wanted.
func (c *pageChecker) note(ctx context.Context, dir galera.Dir, err error, number uint64) {
	isNoted := dir.Damage() != ""

	c.mu.Lock()
	defer c.mu.Unlock()

	switch damage, isDamaged := errors.AsType[galera.DamageError](err); {
	case err == nil:
		c.passed, c.unnoted = max(c.passed, number), ""
	case isDamaged:
		if !isNoted {
			c.log.Warn("the damage of the member on this node cannot be recorded on its disk", "err", err)
			c.unnoted = damage.What
		}
	case ctx.Err() == nil:
		c.log.Warn("the pages of the member on this node cannot be checked", "err", err)
	}
}

// handleEmptyAriaLog precedes a recovery, which would fail with such a log, and fill it. The member gets a full copy
// if another can give one. Otherwise it goes on without the log, which covers only MariaDB's system tables.
func (m *member) handleEmptyAriaLog(ctx context.Context) error {
	dir := m.server.Dir
	switch {
	case !dir.HasEmptyAriaLog():
		return nil
	case copies.Synced(m.stored.Row) > 0:
		return dir.Check(ctx)
	}

	m.log.Warn("the member on this node starts without its empty Aria log; check its disk", "dir", dir)
	if err := dir.DeleteAriaLog(); err != nil || dir.Damage() == "" {
		return err
	}

	_ = dir.Check(ctx) // it renews the note of the damage
	return nil
}
