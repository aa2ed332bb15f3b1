package objects

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"path"
	"time"
)

// directory is an open directory of a fileSystem. Its first ReadDir lists all entries.
type directory struct {
	fsys   *fileSystem
	name   string
	listed bool
	unread []fs.DirEntry
	hidden error // follows the last entry, if the directory cannot show all its objects
}

var _ fs.ReadDirFile = (*directory)(nil)

func (d *directory) Stat() (fs.FileInfo, error) { return fileInfo{folderEntry(d.name)}, nil }

func (d *directory) Read([]byte) (int, error) { return 0, pathError("read", d.name, errIsDirectory) }

func (d *directory) Close() error { return nil }

func (d *directory) ReadDir(n int) ([]fs.DirEntry, error) {
	if !d.listed {
		children, err := d.fsys.children(d.name)
		if err != nil && len(children) == 0 {
			return nil, err
		}
		d.listed, d.unread, d.hidden = true, children, err
	}

	if n <= 0 {
		rest := d.unread
		d.unread = nil
		return rest, d.hidden
	}
	if len(d.unread) == 0 {
		return nil, cmp.Or(d.hidden, io.EOF)
	}

	n = min(n, len(d.unread))
	next := d.unread[:n:n]
	d.unread = d.unread[n:]
	return next, nil
}

// globSearch is a fileSystem for one call of fs.Glob. It keeps the first failure, which fs.Glob ignores.
type globSearch struct {
	fsys    *fileSystem
	failure error
}

func (g *globSearch) Open(name string) (fs.File, error) { return g.fsys.Open(name) }

func (g *globSearch) Stat(name string) (fs.FileInfo, error) {
	info, err := g.fsys.Stat(name)
	g.note(err)
	return info, err
}

func (g *globSearch) ReadDir(name string) ([]fs.DirEntry, error) {
	children, err := g.fsys.ReadDir(name)
	g.note(err)
	return children, err
}

func (g *globSearch) note(err error) {
	isNoMatch := errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrInvalid) || errors.Is(err, errNotDirectory)
	if g.failure == nil && !isNoMatch {
		g.failure = err
	}
}

// fileInfo describes an object or a folder.
type fileInfo struct{ entry Entry }

var _ fs.FileInfo = fileInfo{}

func (i fileInfo) Name() string { return path.Base(string(i.entry.Key)) }

func (i fileInfo) Size() int64 { return i.entry.Size }

func (i fileInfo) IsDir() bool { return i.entry.IsFolder }

func (i fileInfo) ModTime() time.Time { return i.entry.Modified.UTC() }

func (i fileInfo) Mode() fs.FileMode {
	if i.entry.IsFolder {
		return fs.ModeDir | 0o555
	}
	return 0o444
}

func (i fileInfo) Sys() any {
	if i.entry.IsFolder {
		return nil
	}
	return i.entry.Info
}
