package folders

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/framedb/framedb/internal/persistent/bodies"
)

// incomingFolder has the bodies that a member is writing, as NAME.RANDOM. A put commits without one
// member, so a file under its final name must be whole.
const incomingFolder = "incoming"

// incoming counts this agent's writes of each body. It is safe for concurrent use.
type incoming struct {
	mu     sync.Mutex
	writes map[bodies.Name]int // guarded by mu
}

func (in *incoming) begin(name bodies.Name) (end func()) {
	in.mu.Lock()
	defer in.mu.Unlock()

	if in.writes == nil {
		in.writes = map[bodies.Name]int{}
	}
	in.writes[name]++

	return func() {
		in.mu.Lock()
		defer in.mu.Unlock()

		in.writes[name]--
		if in.writes[name] == 0 {
			delete(in.writes, name)
		}
	}
}

func (in *incoming) has(name bodies.Name) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.writes[name] > 0
}

// IsWriting reports whether this agent is writing a body.
func (d *Dir) IsWriting(name bodies.Name) bool { return d.incoming.has(name) }

func (d *Dir) incomingPathOf(name bodies.Name) string {
	return filepath.Join(d.path, incomingFolder, name.String()+"."+rand.Text())
}

// moveIn gives a synced file its final name. It replaces a damaged body.
func (d *Dir) moveIn(from, to string) error {
	err := os.Rename(from, to)
	if errors.Is(err, fs.ErrNotExist) {
		if err = d.folderSyncs.makeFolder(filepath.Dir(to)); err == nil {
			err = os.Rename(from, to)
		}
	}

	if failed, hasNames := errors.AsType[*os.LinkError](err); hasNames { // those are secret
		return failed.Err
	}
	return err
}

// ClearIncoming deletes what an agent has left that died during a write.
func (d *Dir) ClearIncoming() {
	folder := filepath.Join(d.path, incomingFolder)
	entries, _ := os.ReadDir(folder) // the next start tries again

	for _, entry := range entries {
		text, _, _ := strings.Cut(entry.Name(), ".")
		if name, err := bodies.ParseName(text); err == nil && !d.incoming.has(name) {
			os.Remove(filepath.Join(folder, entry.Name()))
		}
	}
}
