package cli

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// awaitRebuild waits for a rebuild that has begun, and prints its report. It fails if files were left out.
func (s *session) awaitRebuild(ctx context.Context, adopted wire.AdoptedBucket, wait time.Duration) error {
	name, bodies := adopted.Bucket.ID, adopted.Bucket.Bodies
	s.note("rebuilding the database of %s on node %s", adopted.Folder, bodies.Node)

	bar := s.progress("rebuilding " + string(name))
	_, err := await(ctx, s.client, wire.TablePersistent, adopted.Bucket.PersistentInstance, storageState, wait, func(p *wire.PersistentInstance) {
		bar.set(0, 1, p.Status.Reason)
	})
	bar.finish()
	if errors.Is(err, errNotYet) {
		s.note("framedb bucket list shows its progress. The report will be in %s", filepath.Join(adopted.Folder, "rebuild.json"))
	}
	if err != nil {
		return err
	}

	// This request changes nothing, because the bucket is on that node.
	adopted, err = s.client.AdoptBucket(ctx, name, wire.AdoptBucket{Node: bodies.Node, Identity: bodies.Identity}, 0)
	if err != nil {
		return err
	}
	report := adopted.LastRebuild
	if report == nil {
		return wire.Errorf(wire.CodeConflict, "bucket %s is ready, but another command has ended its rebuild", name)
	}

	if err := s.print(adopted, func() { s.rebuildReport(&adopted.Bucket, report) }); err != nil || report.LeftOut == 0 {
		return err
	}
	return wire.Errorf(wire.CodeCorrupt, "bucket %s is ready, but lacks the objects of %s: restore a backup", name, plural(int(report.LeftOut), "file"))
}

func (s *session) rebuildReport(b *wire.Bucket, r *wire.BucketRebuild) {
	name := b.ID
	line := func(format string, args ...any) {
		fmt.Fprintf(s.out, "%s: %s\n", name, printable(fmt.Sprintf(format, args...)))
	}

	line("ready with %s, %s", plural(int(r.Objects), "object"), formatBytes(r.Bytes))
	for _, file := range r.FirstLeftOut {
		line("left out: %s", joinSet(": ", file.Key, file.Path, file.Why))
	}
	if more := r.LeftOut - int64(len(r.FirstLeftOut)); more > 0 {
		line("%d more are left out", more)
	}
	if r.Strays > 0 {
		line("%s kept, %s; framedb bucket check %s names them", plural(int(r.Strays), "stray"), formatBytes(r.StrayBytes), name)
	}
	if r.FormerDatabase != "" {
		line("the former database is kept in %s", r.FormerDatabase)
	}

	line("objects and results up to 128 KiB are gone, and so are the definitions of jobs")
	line("a put, a delete or a refused put of the last moments may have come out otherwise")
	line("framedb backup restore %s BACKUP adds the rest; framedb backup list %[1]s shows the backups", name)
	if b.Backup != nil {
		line("take a backup from before the rebuild; the schedule deletes none until you give it --backup-keep again")
	}
}
