package storage

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/shell"
)

// confirmRebuild asks only if the bucket is known to be healthy.
func confirmRebuild(ctx context.Context, s *command.Session, name wire.FrameDBID) error {
	p, err := s.Client.PersistentInstance(ctx, name)
	if err != nil {
		return nil // the adoption finds its folder, or says what is wrong
	}
	if isHealthy, err := isHealthy(ctx, s, &p); err != nil || !isHealthy {
		return err
	}

	return s.Confirm(ctx, fmt.Sprintf("Bucket %s is ready, and no damage is known. A rebuild stops it until all rows are copied. Rebuild it?", name))
}

// awaitRebuild waits for a rebuild that has begun, and prints its report. It fails if files were left out.
func awaitRebuild(ctx context.Context, s *command.Session, adopted wire.AdoptedBucket, wait time.Duration) error {
	adopted, err := awaitRebuilt(ctx, s, adopted, wait)
	if err != nil {
		return err
	}

	name, report := adopted.Bucket.ID, adopted.LastRebuild
	if err := s.Print(adopted, func() { rebuildReport(ctx, s, &adopted.Bucket, report) }); err != nil || report.LeftOut == 0 {
		return err
	}
	return wire.Errorf(wire.CodeCorrupt, "bucket %s is ready, but lacks the objects of %s: restore a backup", name, command.Plural(int(report.LeftOut), "file"))
}

// awaitRebuilt waits for a rebuild that has begun, and returns the bucket with its report.
func awaitRebuilt(ctx context.Context, s *command.Session, adopted wire.AdoptedBucket, wait time.Duration) (wire.AdoptedBucket, error) {
	name, bodies := adopted.Bucket.ID, adopted.Bucket.Bodies
	s.Note("rebuilding the database of %s on node %s", adopted.Folder, bodies.Node)

	bar := s.Progress("rebuilding " + string(name))
	_, err := command.Await(ctx, s.Client, wire.TablePersistent, adopted.Bucket.PersistentInstance, command.StorageState, wait, func(p *wire.PersistentInstance) {
		bar.Set(0, 1, p.Status.Reason)
	})
	bar.Finish()
	if errors.Is(err, command.ErrNotYet) {
		s.Note("framedb bucket list shows its progress. The report will be in %s", filepath.Join(adopted.Folder, "rebuild.json"))
	}
	if err != nil {
		return adopted, err
	}

	// This request changes nothing, because the bucket is on that node.
	adopted, err = s.Client.AdoptBucket(ctx, name, wire.AdoptBucket{Node: bodies.Node, Identity: bodies.Identity}, 0)
	if err == nil && adopted.LastRebuild == nil {
		err = wire.Errorf(wire.CodeConflict, "bucket %s is ready, but another command has ended its rebuild", name)
	}
	return adopted, err
}

// bucketLine returns a function that prints one line about a bucket.
func bucketLine(s *command.Session, name wire.FrameDBID) func(format string, args ...any) {
	return func(format string, args ...any) {
		fmt.Fprintf(s.Out, "%s: %s\n", name, command.Printable(fmt.Sprintf(s.Advice(format), args...)))
	}
}

// printRebuilt prints what a rebuild has found.
func printRebuilt(line func(string, ...any), name wire.FrameDBID, r *wire.BucketRebuild) {
	line("ready with %s, %s", command.Plural(int(r.Objects), "object"), command.FormatBytes(r.Bytes))
	for _, file := range r.FirstLeftOut {
		line("left out: %s", command.JoinSet(": ", file.Key, file.Path, file.Why))
	}
	if more := r.LeftOut - int64(len(r.FirstLeftOut)); more > 0 {
		line("%d more are left out", more)
	}
	if r.Strays > 0 {
		line("%s kept, %s; framedb bucket check %s names them", command.Plural(int(r.Strays), "stray"), command.FormatBytes(r.StrayBytes), name)
	}
	if r.FormerDatabase != "" {
		line("the former database is kept in %s", r.FormerDatabase)
	}

	v := r.Salvage
	if v != nil && v.Objects+v.Lost > 0 {
		line("%s copied from it; %d could not be read", command.Plural(int(v.Objects), "small object"), v.Lost)
	}
	if v != nil && v.Bare > 0 {
		line("%d of the copies have lost their content type, metadata and expiry", v.Bare)
	}
	if v != nil && v.Incomplete != "" {
		line("%s", v.Incomplete)
	}
}

func rebuildReport(ctx context.Context, s *command.Session, b *wire.Bucket, r *wire.BucketRebuild) {
	name, line := b.ID, bucketLine(s, b.ID)
	printRebuilt(line, name, r)

	v := r.Salvage
	switch {
	case v == nil || (v.Incomplete != "" && v.Objects == 0):
		line("objects and results up to 128 KiB are gone, and so are the definitions of jobs")
	case v.Incomplete != "":
		line("further objects and results up to 128 KiB may be gone")
	}

	line("a put, a delete or a refused put of the last moments may have come out otherwise")
	if v == nil || v.Incomplete != "" || v.Lost+v.Bare > 0 {
		adviseRestore(ctx, s, name)
	}
	if b.Backup != nil {
		line("take a backup from before the rebuild; the schedule deletes none until you give it --backup-keep again")
	}
}

// adviseRestore names each backup target, unless the commands choose the only one themselves.
func adviseRestore(ctx context.Context, s *command.Session, name wire.FrameDBID) {
	line := bucketLine(s, name)

	// The rebuild has succeeded, so a failure here must not hide its report.
	targets, err := command.TargetNames(ctx, s.Client, "")
	switch {
	case err != nil || len(targets) == 1:
		line("framedb backup restore %s BACKUP adds the rest; framedb backup list %[1]s shows the backups", name)
		return
	case len(targets) == 0 && s.UsesPersonal():
		targets = []string{"DIRECTORY"}
	case len(targets) == 0:
		line("only a backup has the rest: if you have one, add its place to backup_targets in the agent's configuration")
	}

	for _, target := range targets {
		line("framedb backup restore %s BACKUP --target %s adds the rest; framedb backup list %[1]s --target %[2]s shows the backups",
			name, shell.Quote(target))
	}
}
