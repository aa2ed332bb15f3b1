package sqlstore

import (
	"context"
	"fmt"
)

// createWatch makes the table of counters for watching: the latest batch at the epoch 0, and the latest tick of each other epoch.
const createWatch = "CREATE TABLE IF NOT EXISTS framedb_watch (epoch BIGINT NOT NULL PRIMARY KEY, n BIGINT NOT NULL)"

// prepareWatching gives a bucket's database what it lacks for watching. It is also the migration from data format 13.
func (b *Backend) prepareWatching(ctx context.Context) error {
	if err := b.createMissing(ctx, createWatch); err != nil {
		return err
	}
	if err := b.addSeqColumn(ctx); err != nil {
		return err
	}

	// The index reads each page and needs room. A bucket that is damaged or full must open without it.
	if b.mustSparePages() {
		return nil
	}
	if err := b.addSeqIndex(ctx); err != nil {
		b.log.Warn("cannot add the index for watching; the first watch tries again", "error", err)
	}
	return nil
}

func (b *Backend) addSeqColumn(ctx context.Context) error {
	return b.alterUnless(ctx, "SELECT seq FROM framedb_objects LIMIT 0", "ALTER TABLE framedb_objects ADD COLUMN seq "+b.dialect.bigInt)
}

func (b *Backend) addSeqIndex(ctx context.Context) error {
	if b.watching.hasIndex.Load() {
		return nil
	}

	err := b.alterUnless(ctx, "SELECT k FROM "+b.objectsBySeq()+" WHERE seq IS NULL LIMIT 0", "CREATE INDEX by_seq ON framedb_objects (seq, k)")
	b.watching.hasIndex.Store(err == nil)
	return err
}

// objectsBySeq names the metadata with its index. The primary key would read the whole folder.
func (b *Backend) objectsBySeq() string {
	return "framedb_objects " + fmt.Sprintf(b.dialect.withIndex, "by_seq")
}

// alterUnless changes the schema unless the probe succeeds. Several agents may do that at once.
func (b *Backend) alterUnless(ctx context.Context, probe, change string) error {
	_, err := b.db.ExecContext(ctx, probe)
	if err == nil || brokenConnection(err) {
		return err
	}

	_, err = b.db.ExecContext(ctx, change)
	if _, probeErr := b.db.ExecContext(ctx, probe); probeErr == nil || err == nil {
		return probeErr
	}
	return err
}

// clearSeq returns the assignment that each UPDATE to a new version must include.
func (b *Backend) clearSeq() string {
	if b.bucket == nil || b.tables != visibleTables {
		return ""
	}
	return ", seq = NULL"
}
