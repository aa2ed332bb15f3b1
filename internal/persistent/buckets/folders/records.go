package folders

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// recentRecords is how far before the last noted sync a start begins to read records.
// It covers the kernel's own delay after a killed agent, and a clock that is set back.
const recentRecords = 10 * time.Minute

// unrecorded has the bodies that this agent has written, and that still wait for their records. So
// it notices a put whose agent has died after the commit. It is safe for concurrent use.
type unrecorded struct {
	mu     sync.Mutex
	bodies map[bodies.Name]writtenBody // guarded by mu
}

type writtenBody struct {
	bucket wire.FrameDBID
	at     time.Time
}

func (u *unrecorded) add(bucket wire.FrameDBID, name bodies.Name) {
	u.mu.Lock()
	defer u.mu.Unlock()

	if u.bodies == nil {
		u.bodies = map[bodies.Name]writtenBody{}
	}
	u.bodies[name] = writtenBody{bucket: bucket, at: time.Now()}
}

func (u *unrecorded) remove(name bodies.Name) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.bodies, name)
}

// takeOlder forgets the bodies that were written before a time, and returns their buckets.
func (u *unrecorded) takeOlder(before time.Time) map[wire.FrameDBID]bool {
	u.mu.Lock()
	defer u.mu.Unlock()

	overdue := map[wire.FrameDBID]bool{}
	for name, body := range u.bodies {
		if body.at.Before(before) {
			overdue[body.bucket] = true
			delete(u.bodies, name)
		}
	}
	return overdue
}

// TakeUnrecorded returns the buckets with bodies that were written before a time, and still lack their
// records. It forgets those bodies.
func (s *Service) TakeUnrecorded(before time.Time) map[wire.FrameDBID]bool {
	return s.unrecorded.takeOlder(before)
}

// mendRecord writes the record of a listed object unless that is intact. It does not sync it. It
// skips an object that is gone, or whose rows are damaged: a check names that one.
func (d *Dir) mendRecord(ctx context.Context, catalog bodies.Checker, entry bodies.Entry) (isWritten bool, err error) {
	if !entry.HasBody {
		return false, nil
	}
	if _, err := d.readRecord(entry.Name); err == nil {
		return false, nil
	}

	record, err := catalog.RecordOf(ctx, entry)
	if errors.Is(err, wire.ErrNotFound) || errors.Is(err, wire.ErrCorrupt) {
		return false, nil
	} else if err != nil {
		return false, err
	}

	if err = d.checkRoom(int64(len(record))); err == nil {
		err = d.writeRecord(entry.Name, record)
	}
	if err != nil {
		return false, UnwrittenRecord{key: entry.Key, cause: err}
	}
	return true, nil
}

// syncSuccessors syncs the records of the objects that have replaced these bodies, so that a rebuild finds
// one version of each key. Such a record may also be missing, or be damaged by a power failure.
func (d *Dir) syncSuccessors(ctx context.Context, dead []bodies.Name) error {
	var keys []objects.Key
	for _, name := range dead {
		if record, err := d.readRecord(name); err == nil {
			keys = append(keys, record.Key())
		}
	}
	if len(keys) == 0 {
		return nil
	}

	defer d.unsynced.sync()
	if d.catalogs == nil {
		return nil
	}
	return d.catalogs(ctx, d.id, func(catalog bodies.Catalog) error { return d.mendRecordsOf(ctx, catalog, keys) })
}

// mendRecordsOf also adds the intact records to the unsynced ones, because a killed agent may have written them.
func (d *Dir) mendRecordsOf(ctx context.Context, catalog bodies.Catalog, keys []objects.Key) error {
	current, err := catalog.FindAll(ctx, keys)
	if err != nil {
		return err
	}

	for _, entry := range current {
		if !entry.HasBody {
			continue
		}

		// A full disk refuses a record, and needs the removal all the more.
		_, err := d.mendRecord(ctx, catalog, entry)
		if _, isOfDisk := errors.AsType[UnwrittenRecord](err); err != nil && !isOfDisk {
			return err
		}
		d.unsynced.add(d, entry.Name)
	}
	return nil
}

// UnwrittenRecord is returned when the disk refuses a record.
type UnwrittenRecord struct {
	key   objects.Key
	cause error
}

func (u UnwrittenRecord) Error() string {
	return fmt.Sprintf("the record of %q cannot be written: %s", u.key, wire.AsError(u.cause).Message)
}

// WriteRecords gives each object of a bucket its record, and returns how many it has written. It
// reads no body. If that succeeds, the bucket can be rebuilt. Call it only if all agents write records.
func WriteRecords(ctx context.Context, catalog bodies.Checker, dir *Dir) (written int, err error) {
	if err := dir.Probe(); err != nil {
		return 0, err
	}
	start := time.Now()
	synced, err := dir.syncedUntil()
	if err != nil {
		return 0, err
	}
	wasComplete, trusted := !synced.IsZero(), synced.Add(-recentRecords)

	var failure error // the first; one file that cannot be written does not hold up the others
	err = bodies.EachEntry(ctx, catalog, func(entry bodies.Entry) error {
		// Reading each record would keep a large disk busy for hours. The checks do that slowly.
		// A power failure can have left zeros only in the latest ones.
		if wasComplete && entry.HasBody && isFilledBefore(dir.RecordPath(entry.Name), trusted) {
			return nil
		}

		isWritten, err := dir.mendRecord(ctx, catalog, entry)
		switch _, isOfDisk := errors.AsType[UnwrittenRecord](err); {
		case isOfDisk:
			failure = cmp.Or(failure, err)
			return nil
		case isWritten:
			written++
		}
		return err
	})

	// An earlier call that was interrupted may have left records that are not synced.
	if written > 0 || (!wasComplete && dir.HasBodies()) {
		err = errors.Join(err, dir.explain(syncDisk(dir.path)))
	}
	if err = errors.Join(failure, err); err == nil && !wasComplete {
		err = dir.MarkAllRecorded()
	}
	if err != nil {
		return written, err
	}

	dir.unsynced.isMended.Store(true)
	dir.markSynced(start)
	return written, nil
}

// isFilledBefore reports whether a file has bytes, and was last written before a time.
func isFilledBefore(path string, limit time.Time) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode().IsRegular() && info.Size() > 0 && info.ModTime().Before(limit)
}

func isFilled(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode().IsRegular() && info.Size() > 0
}

// Recording returns a catalog whose Verify also writes the object's record again, if that is missing
// or damaged. It calls observe for each record that it has written, or has failed to write.
func Recording(catalog bodies.Checker, dir *Dir, observe func(bodies.Entry, error)) bodies.Checker {
	if dir == nil {
		return catalog
	}
	return recording{Checker: catalog, dir: dir, observe: observe}
}

type recording struct {
	bodies.Checker
	dir     *Dir
	observe func(bodies.Entry, error)
}

func (r recording) Verify(ctx context.Context, listed bodies.Entry, progress func(int64)) error {
	verdict := r.Checker.Verify(ctx, listed, progress)
	if verdict != nil {
		return verdict
	}

	if isWritten, err := r.dir.mendRecord(ctx, r.Checker, listed); isWritten || err != nil {
		r.observe(listed, err)
	}
	return nil
}
