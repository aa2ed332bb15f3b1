package persistent

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// fakeBackups is a fake Backups with a fixed result.
type fakeBackups struct {
	name string
	err  error
}

func (fakeBackups) Due(wire.FrameDBID, wire.BackupPlan, time.Time, time.Time) (bool, error) {
	return true, nil
}

func (e fakeBackups) Run(context.Context, wire.FrameDBID, wire.BackupPlan) (string, time.Time, error) {
	return e.name, now.Add(-time.Hour), e.err
}

// A completed backup is recorded and causes no retry delay, even if pruning fails. A
// failed backup is not recorded and delays the next.
func TestCompletedBackupIsRecorded(t *testing.T) {
	t.Parallel()
	pruneErr := errors.New("b1 was made, but b0 could not be deleted")
	for _, c := range []struct {
		end           fakeBackups
		last, message string
		retries       bool
	}{
		{fakeBackups{"b1", nil}, "b1", "", true},
		{fakeBackups{"b1", pruneErr}, "b1", pruneErr.Error(), true},
		{fakeBackups{"", errors.New("disk full")}, "b0", "the backup that began at 1970-01-02T03:46:40Z failed: disk full", false},
	} {
		plan := wire.BackupPlan{Schedule: "@daily", Target: "s3"}
		w := worker{ctx: t.Context(), now: func() time.Time { return now }, cfg: Config{
			ID: "disk", Backups: c.end, Jobs: new(sync.WaitGroup), Record: NewRecord(nil), Logger: slog.New(slog.DiscardHandler),
		}}
		w.backUp(plan)
		w.cfg.Jobs.Wait()
		in := healthy()
		in.Row.Backup, in.Row.Status.LastBackup = &plan, "b0"
		w.requestBackup(&in)
		got := MakePlan(in)
		if s := got.Report; s.LastBackup != c.last || s.BackupReason != c.message || s.LastBackupAt.IsZero() != (c.last == "b0") {
			t.Errorf("%+v: %q at %v, %q", c.end, s.LastBackup, s.LastBackupAt, s.BackupReason)
		}
		if shouldRetry := len(got.Actions) > 0; shouldRetry != c.retries {
			t.Errorf("%+v: the next one may begin: %v", c.end, shouldRetry)
		}
	}
}
