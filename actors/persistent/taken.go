package persistent

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/persistent/buckets"
)

// The folder of a bucket may be another agent's although Raft gives the bucket to this node. A round then
// neither observes nor changes anything in it, and a removal only forgets the row.

// holdFolder returns why the folder of a bucket is another agent's, or nil.
func (w *worker) holdFolder(row *wire.PersistentInstance) error {
	if !w.isBucket(row) || hasMembers(row) {
		return nil
	}
	return w.cfg.Buckets.Folders().HoldFolder(row)
}

// abandon lets go of a folder's database. If the folder returns, its database is applied and prepared again.
func (w *worker) abandon(ctx context.Context, row *wire.PersistentInstance) error {
	w.cfg.Record.past = Past{}

	folders, keepsFolders := w.cfg.Driver.(deploy.FolderDriver)
	if !keepsFolders {
		return nil
	}
	if driver, canAbandon := folders.InFolder(row.Bodies.Identity).(buckets.Abandoner); canAbandon {
		return driver.AbandonStorage(ctx, row.ID)
	}
	return nil
}

// mayStep is like mayAct, but also stops a round whose folder was adopted since it began, as during a freeze.
func (w *worker) mayStep(ctx context.Context, in *Input) error {
	if err := w.mayAct(ctx); err != nil || in.Folder.taken != "" {
		return err
	}
	return w.holdFolder(&in.Row)
}
