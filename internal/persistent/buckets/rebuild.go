package buckets

import (
	"context"
	"errors"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// FormerOpener is a driver that can open a database which it has set aside in dir.
type FormerOpener interface {
	OpenFormer(ctx context.Context, dir string) (sqlstore.Former, error)
}

// CompleteRebuild follows Dir.BeginRebuild. It is like folders.Rebuild, but keeps the report for Dir.LastRebuild,
// and succeeds if an earlier call has finished. opener may be nil.
func CompleteRebuild(
	ctx context.Context, p *wire.PersistentInstance, dir *folders.Dir, at sqlstore.Server, opener FormerOpener, progress func(records int64),
) error {
	formerDatabase, isComplete := dir.BegunRebuild()

	var isStamped bool
	err := withTables(ctx, p, at, func(_ bodies.Tables, found bodies.Contents) error {
		isStamped = found.Claim == bodies.Own
		return nil
	})
	if err != nil || (isStamped && isComplete) {
		return err
	}

	openFormer := func() (sqlstore.Former, error) {
		if formerDatabase == "" || opener == nil {
			return sqlstore.Former{}, errors.New("there is none on this node")
		}
		return opener.OpenFormer(ctx, formerDatabase)
	}

	return folders.Rebuild(ctx, p, dir, at, openFormer, progress, func(report wire.BucketRebuild) error {
		report.FormerDatabase, report.Salvage.Finished = formerDatabase, time.Now().UTC()
		return dir.EndRebuild(report)
	})
}
