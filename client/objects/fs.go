package objects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// FS returns the objects as a read-only file system, in which a key is a path. It implements
// fs.GlobFS, fs.ReadDirFS, fs.ReadFileFS and fs.StatFS, and is safe for concurrent use. ctx applies to
// all its calls and files.
//
// A file implements io.ReaderAt and io.Seeker, and the Sys method of its fs.FileInfo returns its Info.
// It only ever reads the version that was opened. A file of up to 256 KiB is held in memory. For a
// larger one, a Read that has begun continues as a Reader does, but ReadAt and the first Read at a
// position return ErrConflict once the object is replaced or deleted.
//
// A directory exists while a key begins with its path and a slash. Directories omit frames. In a
// cluster, they may omit values of other programs until the next Sweep, as ListSorted does.
//
// A directory cannot show the following objects, which only All lists. ReadDir then returns the other
// entries together with ErrConflict, so fs.WalkDir and fs.Glob fail too.
//
//   - A key that fs.ValidPath refuses, such as "/a" or "a//b". An empty "a/" only marks its directory.
//   - "a/b", if there is an object "a". Both can still be opened.
//
// Errors are of type *fs.PathError. Only a missing object is fs.ErrNotExist. A missing instance is
// ErrNotFound, and ErrForbidden is also fs.ErrPermission.
func (s *Store) FS(ctx context.Context) fs.FS { return &fileSystem{ctx: ctx, store: s} }

type fileSystem struct {
	ctx   context.Context // from FS, because fs.FS takes no context
	store *Store
}

var (
	_ fs.GlobFS     = (*fileSystem)(nil)
	_ fs.ReadDirFS  = (*fileSystem)(nil)
	_ fs.ReadFileFS = (*fileSystem)(nil)
	_ fs.StatFS     = (*fileSystem)(nil)
)

var (
	errIsDirectory  = errors.New("is a directory")
	errNotDirectory = errors.New("not a directory")
)

func (f *fileSystem) Open(name string) (fs.File, error) {
	entry, err := f.find(name)
	if err != nil {
		return nil, pathError("open", name, err)
	}
	if entry.IsFolder {
		return &directory{fsys: f, name: name}, nil
	}

	opened, err := openFile(f.ctx, f.store, entry.Info)
	if isMissingKey(err) {
		err = fs.ErrNotExist
	}
	if err != nil {
		return nil, pathError("open", name, err)
	}
	return opened, nil
}

func (f *fileSystem) Stat(name string) (fs.FileInfo, error) {
	entry, err := f.find(name)
	if err != nil {
		return nil, pathError("stat", name, err)
	}
	return fileInfo{entry}, nil
}

// ReadFile needs no Stat before it reads.
func (f *fileSystem) ReadFile(name string) ([]byte, error) {
	if !fs.ValidPath(name) {
		return nil, pathError("open", name, fs.ErrInvalid)
	}

	data, _, err := f.store.ReadAll(f.ctx, Key(name), MaxBucketSize)
	if err == nil {
		return data, nil
	}

	if isMissingKey(err) {
		if _, err = f.findFolder(name); err == nil {
			return nil, pathError("read", name, errIsDirectory)
		}
	}
	return nil, pathError("open", name, err)
}

func (f *fileSystem) ReadDir(name string) ([]fs.DirEntry, error) {
	if !fs.ValidPath(name) {
		return nil, pathError("readdir", name, fs.ErrInvalid)
	}

	if _, err := f.store.Stat(f.ctx, Key(name)); err == nil {
		return nil, pathError("readdir", name, errNotDirectory)
	} else if !isMissingKey(err) {
		return nil, pathError("readdir", name, err)
	}
	if !isKeyPart(prefixOf(name)) {
		return nil, pathError("readdir", name, fs.ErrNotExist)
	}

	// Children prove that the directory exists.
	children, err := f.children(name)
	if err != nil || len(children) > 0 {
		return children, err
	}
	if _, err := f.findFolder(name); err != nil {
		return nil, pathError("readdir", name, err)
	}
	return children, nil
}

// Glob fails if it cannot list a directory. Without this method, fs.Glob would skip that directory.
func (f *fileSystem) Glob(pattern string) ([]string, error) {
	search := &globSearch{fsys: f}
	matches, err := fs.Glob(search, pattern)
	return matches, cmp.Or(err, search.failure)
}

// find returns the object that has this name, or else the folder.
func (f *fileSystem) find(name string) (Entry, error) {
	if !fs.ValidPath(name) {
		return Entry{}, fs.ErrInvalid
	}

	info, err := f.store.Stat(f.ctx, Key(name))
	if !isMissingKey(err) {
		return Entry{Info: info}, err
	}
	return f.findFolder(name)
}

func (f *fileSystem) findFolder(name string) (Entry, error) {
	if !isKeyPart(prefixOf(name)) {
		return Entry{}, fs.ErrNotExist
	}

	for _, err := range f.list(name, 1) {
		return folderEntry(name), err
	}
	if name == "." {
		return folderEntry(name), nil
	}
	return Entry{}, fs.ErrNotExist
}

// children returns the entries of a directory, sorted by name. If the directory cannot show an object,
// it returns the other entries with an error.
func (f *fileSystem) children(dir string) ([]fs.DirEntry, error) {
	var hidden error
	byName := map[string]Entry{}
	for entry, err := range f.list(dir, MaxPage) {
		if err != nil {
			return nil, pathError("readdir", dir, err)
		}

		name := strings.TrimSuffix(strings.TrimPrefix(string(entry.Key), prefixOf(dir)), "/")
		if entry.Key.Validate() != nil {
			continue
		}
		if name == "" {
			if entry.IsFolder || entry.Size > 0 {
				hidden = errHidden(dir, "%q is not a valid path", entry.Key)
			}
			continue
		}

		other, isTaken := byName[name]
		if isTaken && other.IsFolder != entry.IsFolder {
			key := prefixOf(dir) + name
			hidden = errHidden(dir, "the object %q hides the folder %q", key, key+"/")
		}
		if !isTaken || !entry.IsFolder { // an object hides a folder, as in find
			byName[name] = entry
		}
	}

	children := make([]fs.DirEntry, 0, len(byName))
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		children = append(children, fs.FileInfoToDirEntry(fileInfo{byName[name]}))
	}
	return children, hidden
}

func errHidden(dir, format string, args ...any) error {
	return pathError("readdir", dir, wire.Errorf(wire.CodeConflict, format+": rename it, or list the keys with Store.All", args...))
}

// list yields the objects and folders directly below a directory.
func (f *fileSystem) list(dir string, pageSize int) iter.Seq2[Entry, error] {
	return entries(f.ctx, f.page, ListOptions{Prefix: prefixOf(dir), Delimiter: "/", Limit: pageSize})
}

// page prefers ListSorted, because List examines every key of a cluster, even to find that a
// directory is missing.
func (f *fileSystem) page(ctx context.Context, opts ListOptions) (Page, error) {
	page, err := f.store.ListSorted(ctx, opts)
	if errors.Is(err, wire.ErrForbidden) {
		return f.store.List(ctx, opts)
	}
	return page, err
}

// prefixOf returns what the keys in a directory begin with.
func prefixOf(dir string) string {
	if dir == "." {
		return ""
	}
	return dir + "/"
}

func folderEntry(dir string) Entry { return Entry{Info: Info{Key: Key(dir + "/")}, IsFolder: true} }

// isMissingKey reports whether err says that the key has no object, or cannot have one.
func isMissingKey(err error) bool {
	switch wire.CodeOf(err) {
	case wire.CodeNotFound:
		return wire.AsError(err).Field != "framedb_id"
	case wire.CodeInvalidArgument:
		return wire.AsError(err).Field == "key"
	}
	return false
}

func pathError(op, name string, err error) error {
	if errors.Is(err, wire.ErrForbidden) {
		err = fmt.Errorf("%w: %w", fs.ErrPermission, err)
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}
