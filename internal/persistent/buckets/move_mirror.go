package buckets

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// mirror makes a folder equal to that of another node. It takes a file with the right size for copied,
// because bodies and records never change.
type mirror struct {
	dir    *Dir
	source remote
}

// isOwn reports whether each node has its own entry of this name at the top of the folder.
func isOwn(name string) bool {
	return slices.Contains([]string{markerFile, lockFile, copyFile, incomingFolder}, name)
}

// changes reports whether an entry at the top of the folder may change while the bucket serves.
func changes(entry FolderEntry) bool {
	return !entry.Mode.IsDir() || entry.Name == databaseFolder || entry.Name == SQLiteFolder
}

func (m *mirror) copyBodies(ctx context.Context) error {
	entries, err := m.list(ctx, ".")
	if err != nil {
		return err
	}
	return m.copyEntries(ctx, ".", slices.DeleteFunc(entries, changes))
}

// copyAll needs a stopped database. It ends with the marker.
func (m *mirror) copyAll(ctx context.Context) error {
	if err := m.dir.beginCopy(); err != nil {
		return err
	}
	entries, err := m.list(ctx, ".")
	if err != nil {
		return err
	}

	for _, entry := range entries {
		if changes(entry) {
			err = errors.Join(err, m.dir.explain(os.RemoveAll(filepath.Join(m.dir.path, entry.Name))))
		}
	}
	if err == nil {
		err = m.copyEntries(ctx, ".", entries)
	}
	if err != nil {
		return err
	}

	if err := syncDisk(m.dir.path); err != nil {
		return m.dir.explain(err)
	}
	return m.dir.explain(atomicfile.Write(filepath.Join(m.dir.path, markerFile), []byte(m.dir.marker), 0o600))
}

// copyEntries gives a directory these entries, and deletes its others.
func (m *mirror) copyEntries(ctx context.Context, directory string, entries []FolderEntry) error {
	missing, err := m.prune(directory, entries)
	if err != nil {
		return m.dir.explain(err)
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
func (m *mirror) prune(directory string, wanted []FolderEntry) (missing []FolderEntry, err error) {
	local := filepath.Join(m.dir.path, directory)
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

func (m *mirror) list(ctx context.Context, directory string) (entries []FolderEntry, err error) {
	err = m.get(ctx, directory, func(body io.Reader, _ int64) error { return json.NewDecoder(body).Decode(&entries) })

	if slices.ContainsFunc(entries, func(entry FolderEntry) bool {
		return !filepath.IsLocal(entry.Name) || path.Base(entry.Name) != entry.Name
	}) {
		return nil, wire.Errorf(wire.CodeInternal, "node %s lists a file outside the folder", m.source.node)
	}
	return slices.DeleteFunc(entries, func(entry FolderEntry) bool { return directory == "." && isOwn(entry.Name) }), err
}

// fetch copies one file, which the source follows with its checksum. It skips one that has just been deleted.
func (m *mirror) fetch(ctx context.Context, name string, mode fs.FileMode) error {
	w := &bodyWriter{dir: m.dir, path: filepath.Join(m.dir.path, incomingFolder, rand.Text())}
	defer os.Remove(w.path)

	err := m.get(ctx, name, func(body io.Reader, length int64) error {
		size := length - int64(len(objects.Sum{}))
		if err := m.dir.checkRoom(size); err != nil {
			return err
		}

		received := objects.NewSummer()
		if err := w.copyFrom(io.TeeReader(io.LimitReader(body, size), received)); err != nil {
			return err
		}

		sent, err := io.ReadAll(body)
		if sum := received.Sum(); err == nil && !bytes.Equal(sent, sum[:]) {
			return wire.Errorf(wire.CodeUnavailable, "node %s has sent other bytes than have arrived: check the network", m.source.node)
		}
		return err
	})
	if w.file != nil {
		err = errors.Join(err, m.dir.explain(errors.Join(w.file.Chmod(mode), w.file.Close())))
	}

	if errors.Is(err, wire.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	return m.dir.explain(m.dir.moveIn(w.path, filepath.Join(m.dir.path, name)))
}

// get calls read with a file or a listing of the source, and ends a transfer that stalls.
func (m *mirror) get(ctx context.Context, name string, read func(body io.Reader, length int64) error) error {
	watch := m.source.watched()
	dog := watch.start(ctx)
	defer dog.end()

	req, err := m.source.request(dog.ctx, http.MethodGet, "folder", url.Values{"path": {name}}, nil)
	if err != nil {
		return err
	}
	res, err := m.source.send(req)
	if err != nil {
		return watch.explain(dog, err)
	}
	defer res.Body.Close()

	if res.StatusCode == http.StatusNoContent {
		return wire.Errorf(wire.CodeNotFound, "a folder on node %s has just been deleted", m.source.node)
	}
	dog.pause()
	return read(&watchedBody{store: watch, dog: dog, body: res.Body, left: res.ContentLength}, res.ContentLength)
}
