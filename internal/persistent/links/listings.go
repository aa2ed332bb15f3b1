package links

import (
	"hash/maphash"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/framedb/framedb/internal/lib/hang"
)

const (
	// listingLife is how long the names of a directory count. Some file systems never change its time.
	listingLife = time.Minute
	// maxListedNames bounds the memory of all listings. A name takes 8 bytes, and a directory as much as namesPerListing.
	maxListedNames, namesPerListing = 4 << 20, 32
	// listingRest is how many times as long as its reading took a large directory's names count after a change.
	listingRest = 10
)

// listings keeps the names of the directories that checkSpelling has read, so that a job does not read a
// directory again for each of its files. It is safe for concurrent use.
type listings struct {
	seed maphash.Seed

	mu    sync.Mutex
	byDir map[directoryID]*listedNames // guarded by mu
	size  int                          // in names; guarded by mu
}

type directoryID struct{ device, inode uint64 }

// listedNames never changes.
type listedNames struct {
	hashes       []uint64 // sorted
	modified     time.Time
	began, ended time.Time
}

func newListings() *listings {
	return &listings{seed: maphash.MakeSeed(), byDir: map[directoryID]*listedNames{}}
}

// has reports whether a directory lists a name. It says no only after it has read the directory.
func (l *listings) has(dir *os.File, name string, w *hang.Watch) (bool, error) {
	info, err := dir.Stat()
	if err != nil {
		return false, err
	}
	stat := info.Sys().(*syscall.Stat_t)
	id, hash := directoryID{uint64(stat.Dev), stat.Ino}, maphash.String(l.seed, name)

	if known := l.get(id); known != nil && known.isCurrent(info, time.Now()) && known.has(hash) {
		return true, nil
	}

	listed, err := l.read(dir, info, w)
	if err != nil {
		return false, err
	}
	l.put(id, listed)
	return listed.has(hash), nil
}

func (l *listings) read(dir *os.File, info fs.FileInfo, w *hang.Watch) (*listedNames, error) {
	listed := &listedNames{modified: info.ModTime(), began: time.Now()}

	for {
		names, err := dir.Readdirnames(namesTogether)
		w.Progress()
		if err == io.EOF {
			break
		} else if err != nil {
			return nil, err
		}

		for _, name := range names {
			listed.hashes = append(listed.hashes, maphash.String(l.seed, name))
		}
	}

	slices.Sort(listed.hashes)
	listed.ended = time.Now()
	return listed, nil
}

func (l *listings) get(id directoryID) *listedNames {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byDir[id]
}

// put drops random other listings if the memory is used up.
func (l *listings) put(id directoryID, listed *listedNames) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.dropLocked(id)
	l.size += len(listed.hashes) + namesPerListing
	for other := range l.byDir {
		if l.size <= maxListedNames {
			break
		}
		l.dropLocked(other)
	}
	l.byDir[id] = listed
}

func (l *listings) dropLocked(id directoryID) {
	if listed, found := l.byDir[id]; found {
		l.size -= len(listed.hashes) + namesPerListing
		delete(l.byDir, id)
	}
}

func (l *listings) forgetOld() {
	l.mu.Lock()
	defer l.mu.Unlock()

	for id, listed := range l.byDir {
		if time.Since(listed.ended) > listingLife {
			l.dropLocked(id)
		}
	}
}

func (n *listedNames) has(hash uint64) bool {
	_, found := slices.BinarySearch(n.hashes, hash)
	return found
}

// isCurrent reports whether the names still count for a directory as it is now.
func (n *listedNames) isCurrent(dir fs.FileInfo, now time.Time) bool {
	age := now.Sub(n.ended)
	isResting := len(n.hashes) > namesTogether && age < listingRest*n.ended.Sub(n.began)

	// A second change within the resolution of the directory's time leaves that as it is.
	isUnchanged := dir.ModTime().Equal(n.modified) && n.began.Sub(n.modified).Abs() > settleTime
	return age < listingLife && (isUnchanged || isResting)
}
