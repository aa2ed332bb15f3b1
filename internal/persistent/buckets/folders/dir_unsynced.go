package folders

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/internal/persistent/bodies"
)

const (
	// syncDelay is how long a record waits for others that share its sync. The manual promises 5 s.
	syncDelay = time.Second
	// maxUnsynced is how many records of a folder may wait. The put that reaches it waits for their sync.
	maxUnsynced = 1024
	// parallelSyncs is how many records are open at a time.
	parallelSyncs = 32
)

// unsynced has the records of one folder that a power failure could still take. It is safe for concurrent use.
type unsynced struct {
	delay time.Duration // syncDelay, unless a test changes it
	// isMended says that no record is damaged by an earlier power failure. Only then markSynced may be called.
	isMended atomic.Bool

	// syncing is held during a sync, so that the next caller also waits for the records of that sync.
	syncing sync.Mutex

	mu    sync.Mutex
	names []bodies.Name // guarded by mu
	dir   *Dir          // the writer of the latest record; guarded by mu
	timer *time.Timer   // runs while there are names; guarded by mu
}

// add lets the record of a body be synced soon.
func (u *unsynced) add(dir *Dir, name bodies.Name) {
	u.mu.Lock()
	if len(u.names) == 0 {
		u.timer = time.AfterFunc(u.delay, u.sync)
	}
	u.names, u.dir = append(u.names, name), dir
	isFull := len(u.names) >= maxUnsynced
	u.mu.Unlock()

	if isFull {
		u.sync()
	}
}

// sync returns when each record that was added before is synced, or is left to the Monitor.
func (u *unsynced) sync() {
	u.syncing.Lock()
	defer u.syncing.Unlock()

	u.mu.Lock()
	names, dir := u.names, u.dir
	u.names = nil
	if u.timer != nil {
		u.timer.Stop()
	}
	u.mu.Unlock()
	if len(names) == 0 {
		return
	}

	start := time.Now()
	if err := dir.syncRecords(names); err != nil {
		u.isMended.Store(false)
		dir.unrecorded.add(dir.id, names[0])
	}
	if u.isMended.Load() {
		dir.markSynced(start)
	}
}

// unsyncedOf returns the waiting records of a folder.
func (s *Service) unsyncedOf(folder string) *unsynced {
	waiting, found := s.unsynced.Load(folder)
	if !found {
		waiting, _ = s.unsynced.LoadOrStore(folder, &unsynced{delay: syncDelay})
	}
	return waiting.(*unsynced)
}

// SyncRecords syncs the waiting records of all folders. A disk that hangs does not hold up the others.
func (s *Service) SyncRecords() {
	var folders sync.WaitGroup
	for _, waiting := range s.unsynced.Range {
		folders.Go(waiting.(*unsynced).sync)
	}
	folders.Wait()
}

// syncRecords syncs records and their folders. One that fails does not hold up the others.
func (d *Dir) syncRecords(names []bodies.Name) (err error) {
	for some := range slices.Chunk(names, parallelSyncs) {
		err = errors.Join(err, d.syncTogether(some))
	}

	inFolder := map[byte]bodies.Name{}
	for _, name := range names {
		inFolder[name[0]] = name
	}
	for _, name := range inFolder {
		err = errors.Join(err, unlessMissing(d.folderSyncs.syncNameOf(d.RecordPath(name))))
	}
	return err
}

// syncTogether begins to write all records before it waits for one, so they share a commit of the file system's journal.
func (d *Dir) syncTogether(names []bodies.Name) (err error) {
	var files []*os.File
	for _, name := range names {
		file, openErr := os.Open(d.RecordPath(name))
		if openErr != nil {
			err = errors.Join(err, unlessMissing(openErr))
			continue
		}
		defer file.Close()

		startFlush(file, 0, 0)
		files = append(files, file)
	}

	var syncs errgroup.Group
	for _, file := range files {
		syncs.Go(func() error {
			err := file.Sync()
			if err != nil && d.CheckOwner() == nil {
				os.Remove(file.Name()) // the page cache would hide the damage from the Monitor
			}
			return err
		})
	}
	return errors.Join(err, syncs.Wait())
}

// markSynced notes that the records from before a time are on the disk. The note needs no sync and may
// fail, because an earlier time only makes the next start read more records.
func (d *Dir) markSynced(until time.Time) {
	if d.CheckOwner() == nil {
		os.Chtimes(filepath.Join(d.path, recordsFolder, completeFile), time.Time{}, until)
	}
}

// syncedUntil returns the time of markSynced, or zero unless HasAllRecords is true.
func (d *Dir) syncedUntil() (time.Time, error) {
	info, err := os.Stat(filepath.Join(d.path, recordsFolder, completeFile))
	if err != nil {
		return time.Time{}, d.explain(unlessMissing(err))
	}
	return info.ModTime(), nil
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
