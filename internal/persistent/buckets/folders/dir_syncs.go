package folders

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/lib/groupcommit"
)

// folderSyncs makes the names of new files survive a power failure. It is safe for concurrent use.
type folderSyncs struct {
	queue groupcommit.Queue[struct{}]
	// creating is locked while the name of a new folder is not synced, although others can write into it.
	creating sync.RWMutex
}

// makeFolder succeeds if the folder exists.
func (s *folderSyncs) makeFolder(path string) error {
	s.creating.Lock()
	defer s.creating.Unlock()

	if err := os.Mkdir(path, modePrivate); errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}

// syncNameOf syncs the folder of a file. Concurrent calls for one folder share a sync.
func (s *folderSyncs) syncNameOf(file string) error {
	folder := filepath.Dir(file)

	return s.queue.Do(context.Background(), folder, struct{}{}, func([]struct{}) error {
		s.creating.RLock()
		defer s.creating.RUnlock()
		return atomicfile.SyncDir(folder)
	})
}
