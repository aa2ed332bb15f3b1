package folders

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/reports"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// rebuiltBytes bounds the bodies whose records one transaction stores. Their checksums take 8 MiB.
const rebuiltBytes = 64 << 30

// CheckRebuild returns an ErrConflict unless the folder can be rebuilt, or an ErrUnavailable.
func (d *Dir) CheckRebuild() error {
	if err := d.Probe(); err != nil {
		return err
	}

	if cure := d.OwnerCure(); cure != "" {
		return wire.InField("rebuild", wire.Errorf(wire.CodeConflict, "it would lose the rows of a file that is intact. %s", cure))
	}

	isComplete, err := d.HasAllRecords()
	if err != nil || isComplete {
		return err
	}
	return wire.InField("rebuild", wire.Errorf(wire.CodeConflict,
		"the files in %s do not all have records, so a rebuild would miss objects. "+
			"The agent needs the database to write them. Put the database back, or restore a backup into a new bucket", d.path))
}

// Rebuild fills an empty database from the records in a bucket's folder, and from the rows of the database
// that openFormer returns. That may be nil. Rebuild reads no body, deletes
// nothing, and can be repeated if it is interrupted. The database is served only after its last step.
// done gets the report before that step, which it prevents by an error. progress gets the number of
// records and rows that have been read.
//
// Errors: those of CheckRebuild and sqlstore.OpenRebuilder, done's, and openFormer's ErrFormerUntried and ErrDiskFull.
func Rebuild(ctx context.Context, p *wire.PersistentInstance, dir *Dir, at sqlstore.Server, openFormer func() (sqlstore.Former, error),
	progress func(records int64), done func(wire.BucketRebuild) error) error {
	if err := dir.CheckRebuild(); err != nil {
		return err
	}

	bucket := &bodies.Bucket{ID: p.ID, Identity: p.Bodies.Identity}
	database, err := sqlstore.OpenRebuilder(ctx, at, sqlstore.Config{PoolSize: 2, Bucket: bucket})
	if err != nil {
		return err
	}
	defer database.Close()

	r := &rebuild{dir: dir, database: database, openFormer: openFormer, progress: progress}
	if err := r.run(ctx); err != nil {
		return err
	}
	if err := done(r.report); err != nil {
		return err
	}
	return database.Finish(ctx)
}

// rebuild is the state of one call of Rebuild.
type rebuild struct {
	dir        *Dir
	database   *sqlstore.Rebuilder
	openFormer func() (sqlstore.Former, error)
	progress   func(records int64)
	report     wire.BucketRebuild

	read       int64
	batch      []sqlstore.Record
	batchBytes int64 // of the bodies
}

func (r *rebuild) run(ctx context.Context) error {
	err := r.eachName(ctx, filepath.Join(r.dir.path, recordsFolder), recordSuffix, r.addRecords)
	if err == nil {
		err = r.flush(ctx)
	}
	if err == nil {
		err = r.salvage(ctx)
	}
	if err == nil {
		err = r.eachName(ctx, r.dir.path, "", r.keepStrays)
	}
	if err != nil {
		return err
	}

	// A disk that was unmounted meanwhile looks like one without files.
	if err := r.dir.Probe(); err != nil {
		return err
	}

	totals, err := r.database.Count(ctx)
	r.report.Objects, r.report.Bytes = totals.Objects, totals.Bytes
	return err
}

// salvage adds the small objects of the former database. If that is too damaged to be opened, the report says why.
func (r *rebuild) salvage(ctx context.Context) error {
	if r.openFormer == nil {
		return nil
	}

	former, err := r.openFormer()
	if errors.Is(err, sqlstore.ErrFormerUntried) || errors.Is(err, wire.ErrDiskFull) {
		return err
	}
	if err != nil {
		r.report.Salvage = &wire.BucketSalvage{Incomplete: "the former database cannot be read: " + err.Error()}
		return ctx.Err()
	}
	defer former.Close()

	report, err := r.database.Salvage(ctx, former, func(rows int64) { r.progress(r.read + rows) })
	r.report.Salvage = &report
	return err
}

// eachName calls f with the names of the files NAME+suffix in the 256 subfolders of root, a page at a time.
func (r *rebuild) eachName(ctx context.Context, root, suffix string, f func(context.Context, []bodies.Name) error) error {
	for i := range 256 {
		digits := fmt.Sprintf("%02x", i)
		folder := filepath.Join(root, digits)

		var failure error
		for files, err := range pagesOf(folder) {
			if err != nil {
				r.leaveOut(folder, "", fmt.Sprintf("the folder cannot be read: %v", err))
			} else if failure = f(ctx, namesAmong(files, digits, suffix)); failure != nil {
				break
			}
		}
		if err := errors.Join(failure, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

func namesAmong(files []string, digits, suffix string) (names []bodies.Name) {
	for _, file := range files {
		text, hasSuffix := strings.CutSuffix(file, suffix)
		if name, err := bodies.ParseName(text); err == nil && hasSuffix && strings.HasPrefix(text, digits) {
			names = append(names, name)
		}
	}
	return names
}

func (r *rebuild) addRecords(ctx context.Context, names []bodies.Name) error {
	for _, name := range names {
		r.read++
		record, err := r.dir.readRecord(name)
		if err != nil {
			continue // keepStrays names its body
		}
		if why := r.flawOfBody(&record); why != "" {
			r.leaveOut(r.dir.pathOf(name), string(record.Key()), why)
			continue
		}

		r.batch = append(r.batch, record)
		r.batchBytes += record.Size()
		if len(r.batch) == bodies.EntryPage || r.batchBytes >= rebuiltBytes {
			if err := r.flush(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// flawOfBody returns why a record's object cannot be served, or "". A file that cannot be seen may be intact.
func (r *rebuild) flawOfBody(record *sqlstore.Record) string {
	info, err := os.Stat(r.dir.pathOf(record.Name()))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "its file is missing"
	case err == nil && info.Size() != record.Size():
		return fmt.Sprintf("its file has %d bytes instead of %d", info.Size(), record.Size())
	}
	return ""
}

func (r *rebuild) flush(ctx context.Context) error {
	err := r.database.Add(ctx, r.batch)
	r.batch, r.batchBytes = r.batch[:0], 0
	r.progress(r.read)
	return err
}

// keepStrays counts the bodies that no object has, and names those that lack a usable record.
func (r *rebuild) keepStrays(ctx context.Context, names []bodies.Name) error {
	if err := r.dir.CheckOwner(); err != nil {
		return err
	}

	unknown, err := r.database.Unknown(ctx, names)

	for _, name := range unknown {
		r.report.Strays++
		if info, err := os.Lstat(r.dir.pathOf(name)); err == nil {
			r.report.StrayBytes += info.Size()
		}

		if why := r.retire(name); why != "" {
			r.leaveOut(r.dir.pathOf(name), "", why)
		}
	}
	return err
}

// retire renames the record of a stray that a newer body has replaced. Otherwise the next rebuild
// would bring it back, once its key is deleted. It returns what is wrong with the record, or "".
func (r *rebuild) retire(name bodies.Name) string {
	path := r.dir.RecordPath(name)
	unused := strings.TrimSuffix(path, recordSuffix) + unusedSuffix

	record, err := r.dir.readRecord(name)
	switch {
	case errors.Is(err, wire.ErrNotFound) && isFilled(unused):
		return ""
	case err != nil:
		return wire.AsError(err).Message
	case r.flawOfBody(&record) != "":
		return "" // addRecords has named it
	}

	if err = os.Rename(path, unused); err == nil {
		err = atomicfile.SyncDir(filepath.Dir(path))
	}
	if err != nil {
		return fmt.Sprintf("a newer file has its key, and its record cannot be renamed: %v", err)
	}
	return ""
}

func (r *rebuild) leaveOut(path, key, why string) {
	r.report.LeftOut++
	r.report.FirstLeftOut = reports.AppendFirst(r.report.FirstLeftOut, wire.LeftOutFile{Path: path, Key: key, Why: why})
}
