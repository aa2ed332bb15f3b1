package folders

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// mirrorWorkers is how many files and listings a Mirror asks for at a time.
const mirrorWorkers = 8

// Mirror makes a folder equal to that of another node. It takes a file with the right size for copied,
// because bodies and records never change.
type Mirror struct {
	Dir  *Dir
	From wire.NodeName
	// Get calls read with a file or a listing of that node's folder.
	Get func(ctx context.Context, name string, read func(body io.Reader, length int64) error) error
}

// isOwn reports whether each node has its own entry of this name at the top of the folder.
func isOwn(name string) bool {
	return slices.Contains([]string{MarkerFile, lockFile, copyFile, incomingFolder}, name)
}

// changes reports whether an entry at the top of the folder may change while the bucket serves.
func changes(entry FolderEntry) bool {
	return !entry.Mode.IsDir() || entry.Name == databaseFolder || entry.Name == SQLiteFolder
}

// CopyBodies copies what does not change while the bucket serves.
func (m *Mirror) CopyBodies(ctx context.Context) error {
	entries, err := m.list(ctx, ".")
	if err != nil {
		return err
	}
	return m.copyTree(ctx, slices.DeleteFunc(entries, changes))
}

// CopyAll needs a stopped database. It ends with the marker.
func (m *Mirror) CopyAll(ctx context.Context) error {
	if err := m.Dir.BeginCopy(); err != nil {
		return err
	}
	entries, err := m.list(ctx, ".")
	if err != nil {
		return err
	}

	for _, entry := range entries {
		if changes(entry) {
			err = errors.Join(err, m.Dir.explain(os.RemoveAll(filepath.Join(m.Dir.path, entry.Name))))
		}
	}
	if err == nil {
		err = m.copyTree(ctx, entries)
	}
	if err != nil {
		return err
	}

	if err := syncDisk(m.Dir.path); err != nil {
		return m.Dir.explain(err)
	}
	return m.Dir.explain(atomicfile.Write(filepath.Join(m.Dir.path, MarkerFile), []byte(m.Dir.marker), 0o600))
}

// copyTree gives the folder these entries. Its workers also share the directories, because even an empty
// bucket has 256, and the pause of a move lists them all.
func (m *Mirror) copyTree(ctx context.Context, entries []FolderEntry) error {
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(mirrorWorkers)
	workers.Go(func() error { return m.copyEntries(ctx, workers, ".", entries) })
	return workers.Wait()
}

// share gives a job to a free worker, or else does it. Workers that waited for each other could all block.
func share(workers *errgroup.Group, job func() error) error {
	if workers.TryGo(job) {
		return nil
	}
	return job()
}

// copyEntries gives a directory these entries, and deletes its others. The workers may still be copying when it returns.
func (m *Mirror) copyEntries(ctx context.Context, workers *errgroup.Group, directory string, entries []FolderEntry) error {
	missing, err := m.prune(directory, entries)
	if err != nil {
		return m.Dir.explain(err)
	}

	for _, entry := range missing {
		if err := share(workers, func() error { return m.fetch(ctx, path.Join(directory, entry.Name), entry.Mode.Perm()) }); err != nil {
			return err
		}
	}

	for _, entry := range entries {
		below := path.Join(directory, entry.Name)
		if entry.Mode&fs.ModeSymlink != 0 {
			return wire.Errorf(wire.CodeConflict, "its folder has the symlink %q: replace that with what it leads to", below)
		}
		if !entry.Mode.IsDir() {
			continue
		}

		if err := share(workers, func() error { return m.copyDirectory(ctx, workers, below) }); err != nil {
			return err
		}
	}
	return nil
}

func (m *Mirror) copyDirectory(ctx context.Context, workers *errgroup.Group, directory string) error {
	entries, err := m.list(ctx, directory)
	if err != nil {
		return err
	}
	return m.copyEntries(ctx, workers, directory, entries)
}

// prune deletes the entries of a directory that are not wanted, and returns the wanted files that it lacks.
func (m *Mirror) prune(directory string, wanted []FolderEntry) (missing []FolderEntry, err error) {
	local := filepath.Join(m.Dir.path, directory)
	if err := os.MkdirAll(local, modePrivate); err != nil {
		return nil, err
	}
	found, err := os.ReadDir(local)
	if err != nil {
		return nil, err
	}

	lacking := map[string]FolderEntry{}
	for _, entry := range wanted {
		lacking[entry.Name] = entry
	}

	for _, own := range found {
		entry, isWanted := lacking[own.Name()]
		info, err := own.Info()
		isSame := isWanted && err == nil && info.IsDir() == entry.Mode.IsDir() && (info.IsDir() || info.Size() == entry.Size)

		if isSame || (directory == "." && isOwn(own.Name())) {
			delete(lacking, own.Name())
		} else if err := os.RemoveAll(filepath.Join(local, own.Name())); err != nil {
			return nil, err
		}
	}

	for _, entry := range lacking {
		if entry.Mode.IsRegular() {
			missing = append(missing, entry)
		}
	}
	return missing, nil
}

func (m *Mirror) list(ctx context.Context, directory string) (entries []FolderEntry, err error) {
	err = m.Get(ctx, directory, func(body io.Reader, _ int64) error { return json.NewDecoder(body).Decode(&entries) })

	if slices.ContainsFunc(entries, func(entry FolderEntry) bool {
		return !filepath.IsLocal(entry.Name) || path.Base(entry.Name) != entry.Name
	}) {
		return nil, wire.Errorf(wire.CodeInternal, "node %s lists a file outside the folder", m.From)
	}
	return slices.DeleteFunc(entries, func(entry FolderEntry) bool { return directory == "." && isOwn(entry.Name) }), err
}

// fetch copies one file, which the source follows with its checksum. It skips one that has just been deleted.
func (m *Mirror) fetch(ctx context.Context, name string, mode fs.FileMode) error {
	w := &bodyWriter{dir: m.Dir, path: filepath.Join(m.Dir.path, incomingFolder, rand.Text())}
	defer os.Remove(w.path)

	err := m.Get(ctx, name, func(body io.Reader, length int64) error {
		size := length - int64(len(objects.Sum{}))
		if err := m.Dir.checkRoom(size); err != nil {
			return err
		}

		received := objects.NewSummer()
		if err := w.copyFrom(io.TeeReader(io.LimitReader(body, size), received)); err != nil {
			return err
		}

		sent, err := io.ReadAll(body)
		if sum := received.Sum(); err == nil && !bytes.Equal(sent, sum[:]) {
			return wire.Errorf(wire.CodeUnavailable, "node %s has sent other bytes than have arrived: check the network", m.From)
		}
		return err
	})
	if w.file != nil {
		err = errors.Join(err, m.Dir.explain(errors.Join(w.file.Chmod(mode), w.file.Close())))
	}

	if errors.Is(err, wire.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	return m.Dir.explain(m.Dir.moveIn(w.path, filepath.Join(m.Dir.path, name)))
}
