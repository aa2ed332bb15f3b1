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

// parallelFetches is how many files a Mirror copies at a time.
const parallelFetches = 8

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
	return m.copyEntries(ctx, ".", slices.DeleteFunc(entries, changes))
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
		err = m.copyEntries(ctx, ".", entries)
	}
	if err != nil {
		return err
	}

	if err := syncDisk(m.Dir.path); err != nil {
		return m.Dir.explain(err)
	}
	return m.Dir.explain(atomicfile.Write(filepath.Join(m.Dir.path, MarkerFile), []byte(m.Dir.marker), 0o600))
}

// copyEntries gives a directory these entries, and deletes its others.
func (m *Mirror) copyEntries(ctx context.Context, directory string, entries []FolderEntry) error {
	missing, err := m.prune(directory, entries)
	if err != nil {
		return m.Dir.explain(err)
	}

	fetches, fetching := errgroup.WithContext(ctx)
	fetches.SetLimit(parallelFetches)
	for _, entry := range missing {
		fetches.Go(func() error { return m.fetch(fetching, path.Join(directory, entry.Name), entry.Mode.Perm()) })
	}
	if err := fetches.Wait(); err != nil {
		return err
	}

	for _, entry := range entries {
		below := path.Join(directory, entry.Name)
		if entry.Mode&fs.ModeSymlink != 0 {
			return wire.Errorf(wire.CodeConflict, "its folder has the symlink %q: replace that with what it leads to", below)
		}
		if !entry.Mode.IsDir() {
			continue
		}

		inner, err := m.list(ctx, below)
		if err == nil {
			err = m.copyEntries(ctx, below, inner)
		}
		if err != nil {
			return err
		}
	}
	return nil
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
