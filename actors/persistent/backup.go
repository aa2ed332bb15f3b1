package persistent

import (
	"fmt"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
)

// requestBackup fills in the backup state of the planner's input.
func (w *worker) requestBackup(in *Input) {
	plan := in.Row.Backup
	in.Backup.Running, in.Backup.Ended = w.cfg.Record.backedUp()
	if end := in.Backup.Ended; end != nil {
		in.Past.BackupFailedAt = time.Time{}
		if !end.succeeded() {
			in.Past.BackupFailedAt = in.Now
		}
		w.cfg.Record.past.BackupFailedAt = in.Past.BackupFailedAt
	}
	switch {
	case plan == nil:
	case w.cfg.Backups == nil:
		in.Backup.Err = wire.Errorf(wire.CodeUnavailable, "backups are not set up on node %s", w.cfg.Node)
	default:
		in.Backup.Due, in.Backup.Err = w.cfg.Backups.Due(w.cfg.ID, *plan, in.Row.Status.LastBackupAt, in.Now)
	}
}

// backUp starts a backup in the background. It is canceled when the actor stops; the next
// owner then starts a new one.
func (w *worker) backUp(plan wire.BackupPlan) {
	if !w.cfg.Record.beginBackup() {
		return
	}
	begun, ctx := w.now(), w.ctx // copied, because the next round overwrites w.ctx
	end := &backupResult{at: begun}
	w.cfg.Jobs.Go(func() {
		defer w.cfg.Record.endBackup(end)
		var name string
		var at time.Time
		var err error
		// A crash is a failure like any other: the plan decides when to try again.
		if p := task.Catch(func() { name, at, err = w.cfg.Backups.Run(ctx, w.cfg.ID, plan) }); p != nil {
			w.cfg.Logger.Error("a backup crashed", "framedb_id", w.cfg.ID, "panic", p)
			err = fmt.Errorf("it crashed: %w", p)
		}
		if end.err, end.name = err, name; end.succeeded() {
			end.at = at
			w.cfg.Logger.Info("backed up", "framedb_id", w.cfg.ID, "backup", name, "took", w.now().Sub(begun))
		}
		if err != nil {
			w.cfg.Logger.Warn("a backup failed", "framedb_id", w.cfg.ID, "backup", name, "err", err)
		}
	})
}
