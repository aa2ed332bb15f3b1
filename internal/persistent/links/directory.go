package links

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
)

// maxSymlinks bounds a chain of symbolic links.
const maxSymlinks = 8

// errExchanged says nothing about the files of a directory, so a scan keeps their rows.
var errExchanged = errors.New("a directory was replaced while it was opened")

// directory is an origin in the file system. All access goes through os.Root, so no symbolic link leads out,
// other than those that it is following.
type directory struct {
	selection
	following
	root *os.Root
	// top is the root as a file, and info describes it.
	top  *os.File
	info fs.FileInfo
	// path is the origin as the link names it, and real has no symbolic links.
	path, real string
	described  *grant // see describe

	node     wire.NodeName
	reserved []fs.FileInfo
	watch    *hang.Watch
	listings *listings
	// reservedName is that of OriginsConfig.
	reservedName string
	// heedsCase is the latest directory that was found to tell upper from lower case.
	heedsCase *os.Root

	// last is the directory that the latest lookup has opened, because neighbors are read together.
	last     *os.Root
	lastName string
}

var _ tree = (*directory)(nil)

func openRoot(path string) (*directory, error) {
	root, err := os.OpenRoot(path + "/.") // a pipe at the path must not block
	if err != nil {
		return nil, err
	}

	d := &directory{root: root, path: path}
	d.top, err = root.Open(".")
	if err == nil {
		d.info, err = d.top.Stat()
	}
	if err != nil {
		d.close()
		return nil, err
	}

	if d.real, err = os.Readlink(fmt.Sprintf("/proc/self/fd/%d", d.top.Fd())); err != nil {
		d.real = realPath(path)
	}
	return d, nil
}

func (d *directory) close() {
	d.closeFollowed()
	d.closeLast()
	d.top.Close()
	d.root.Close()
}

func (d *directory) closeLast() {
	if d.last != nil {
		d.last.Close()
		d.last = nil
	}
}

// identity has the file system's own ID too, because another disk may get the same device number.
func (d *directory) identity() string {
	var mount unix.Statfs_t
	unix.Fstatfs(int(d.top.Fd()), &mount)

	stat := d.info.Sys().(*syscall.Stat_t)
	return fmt.Sprint(stat.Dev, stat.Ino, mount.Fsid.Val)
}

// overlaps reports whether a path is the root, contains it, or lies in it. It compares the directories
// themselves too, because a second mount or another spelling gives them other names.
func (d *directory) overlaps(path string) bool {
	real := realPath(path)
	if contains(real, d.real) || contains(d.real, real) || isAtOrAbove(d.real, d.info, real) {
		return true
	}

	info, err := os.Stat(real)
	return err == nil && isAtOrAbove(real, info, d.real)
}

func isAtOrAbove(dir string, dirInfo fs.FileInfo, path string) bool {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		info, err := os.Stat(path)
		if err != nil {
			continue
		}

		// With FUSE, each spelling of a directory may have an inode of its own.
		if os.SameFile(dirInfo, info) || (differOnlyInSpelling(dir, path) && dirInfo.ModTime().Equal(info.ModTime())) {
			return true
		}
	}
	return false
}

func (d *directory) isReserved(info fs.FileInfo) bool {
	if d.reservedName != "" && info.Name() == d.reservedName {
		return true
	}
	return slices.ContainsFunc(d.reserved, func(own fs.FileInfo) bool { return os.SameFile(own, info) })
}

// enter opens a directory below the root, through no symbolic link but those that openTarget allows. name
// is empty, or ends with a slash. The result is valid until the next call.
func (d *directory) enter(name string) (*os.Root, error) {
	if name == "" {
		return d.root, nil
	}
	if d.last != nil && d.lastName == name {
		return d.last, nil
	}

	d.closeLast()
	parent, parentName := d.root, ""
	for part := range strings.SplitSeq(strings.TrimSuffix(name, "/"), "/") {
		child, err := d.openSpelled(parent, parentName, part)
		if parent != d.root {
			parent.Close()
		}
		if err != nil {
			return nil, err
		}
		parent, parentName = child, name[:len(parentName)+len(part)+1]
	}

	d.last, d.lastName = parent, name
	return parent, nil
}

// openSpelled is like openChild, for a name that does not come from the parent's listing.
func (d *directory) openSpelled(parent *os.Root, parentName, name string) (*os.Root, error) {
	child, err := d.openChild(parent, parentName, name)
	if isMissing(err) {
		return nil, err
	}

	if wrong := d.checkSpelling(parent, name); wrong != nil {
		if child != nil {
			child.Close()
		}
		return nil, wrong
	}
	return child, err
}

func (d *directory) openChild(parent *os.Root, parentName, name string) (*os.Root, error) {
	if name == "" {
		return nil, errMissing
	}

	info, err := parent.Lstat(name)
	if err != nil {
		return nil, err
	}
	if info.Mode()&fs.ModeSymlink != 0 {
		return d.openTarget(parentName + name)
	}
	if !info.IsDir() || d.isReserved(info) {
		return nil, errMissing
	}

	child, err := parent.OpenRoot(name)
	if err != nil {
		return nil, err
	}

	// The name may just have become a symbolic link to a directory that the link leaves out.
	opened, err := child.Stat(".")
	if err == nil && !os.SameFile(info, opened) {
		err = errExchanged
	}
	if err != nil {
		child.Close()
		return nil, err
	}
	return child, nil
}

// found is a regular file in a directory that enter has returned.
type found struct {
	dir  *os.Root
	base string
	info fs.FileInfo
	// target is the real path, if the name is a symbolic link. Only find sets it.
	target string
}

// lookUp examines a name, which may be anything. It does not ask whether the link shows it.
func (d *directory) lookUp(name string) (found, error) {
	dirName, base := path.Split(name)
	dir, err := d.enter(dirName)
	if err != nil {
		return found{}, err
	}

	info, err := dir.Lstat(base)
	if err == nil {
		err = d.checkSpelling(dir, base)
	}
	return found{dir: dir, base: base, info: info}, err
}

// find follows a symbolic link only to a file that a scan would show under its own name, unless the
// directory is following others.
func (d *directory) find(name string) (found, error) {
	for followed := range maxSymlinks {
		dirName, base := path.Split(name)
		if _, why := d.hidesPath(name); why != "" || base == "" {
			break
		}

		f, err := d.lookUp(name)
		if followed > 0 {
			f.target = path.Join(d.real, name)
		}
		if err != nil || f.info.Mode().IsRegular() {
			return f, err
		}
		if f.info.Mode()&fs.ModeSymlink == 0 {
			break
		}
		if d.followsSymlinks() {
			return d.findTarget(name)
		}

		target, err := f.dir.Readlink(base)
		if err != nil {
			return found{}, err
		}
		name = d.resolve(dirName, target)
	}
	return found{}, errMissing
}

// resolve returns the name to which a symbolic link in dir leads, or "" if that is not below the root.
func (d *directory) resolve(dir, target string) string {
	// Where "a/.." leads depends on what a is.
	if strings.Contains(strings.TrimLeft(target, "./"), "/..") {
		return ""
	}

	if !path.IsAbs(target) {
		target = path.Join(d.real, dir, target)
	}
	for _, root := range []string{d.real, d.path} {
		if name, isBelow := strings.CutPrefix(path.Clean(target), root+"/"); isBelow {
			return name
		}
	}
	return ""
}

func fileOf(name string, info fs.FileInfo) file {
	return file{name: name, size: info.Size(), modified: info.ModTime().UnixMicro(), state: stateOf(info)}
}

func (d *directory) stat(_ context.Context, name string) (file, error) {
	defer d.watch.Progress()

	f, err := d.find(name)
	if err != nil {
		return file{}, d.explain(name, err)
	}
	return d.withTarget(fileOf(name, f.info), f.target), nil
}

func isMissing(err error) bool {
	return err == errMissing || errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ENAMETOOLONG)
}

func (d *directory) explain(name string, err error) error {
	switch {
	case isMissing(err):
		return errMissing
	case errors.Is(err, fs.ErrPermission):
		return wire.Errorf(wire.CodeForbidden, "the agent of node %s runs as the user %s, who cannot read %q: "+
			"let that user read it, or "+excludeRemedy, d.node, agentUser(), d.path+"/"+name)
	}
	return unavailable("node %s cannot read %q: %v. Check its disk or its mount", d.node, d.path+"/"+name, causeOf(err))
}

// openFile opens exactly the version that stat has returned.
func (d *directory) openFile(want file) (*os.File, error) {
	defer d.watch.Progress()

	f, err := d.find(want.name)
	var opened *os.File
	if err == nil {
		opened, err = f.dir.OpenFile(f.base, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may have become a pipe
	}
	if isMissing(err) {
		return nil, errChanged
	} else if err != nil {
		return nil, d.explain(want.name, err)
	}

	// The name may just have become a symbolic link to a file that the link leaves out.
	info, err := d.checkUnchanged(opened, want)
	if err == nil && !os.SameFile(f.info, info) {
		err = errChanged
	}
	if err != nil {
		opened.Close()
		return nil, err
	}
	return opened, nil
}

func (d *directory) checkUnchanged(opened *os.File, want file) (fs.FileInfo, error) {
	info, err := opened.Stat()
	if err != nil {
		return nil, d.explainRead(want.name, err)
	}
	if !info.Mode().IsRegular() || !fileOf(want.name, info).hasStampOf(want) {
		return nil, errChanged
	}
	return info, nil
}

func (d *directory) explainRead(name string, err error) error {
	if err == io.EOF || errors.Is(err, syscall.ESTALE) || isMissing(err) {
		return errChanged
	}
	return d.explain(name, err)
}

func (d *directory) open(_ context.Context, f file, off, n int64) (io.ReadCloser, error) {
	opened, err := d.openFile(f)
	if err != nil {
		return nil, err
	}
	return &fileSection{origin: d, opened: opened, want: f, off: off, end: off + n}, nil
}

// fileSection reads a part of a file. It uses its origin only for errors, so that may be closed.
type fileSection struct {
	origin   *directory
	opened   *os.File
	want     file
	off, end int64
}

func (s *fileSection) Read(p []byte) (int, error) {
	if s.off == s.end {
		return 0, io.EOF
	}

	p = p[:min(int64(len(p)), s.end-s.off)]
	if _, err := s.opened.ReadAt(p, s.off); err != nil {
		return 0, s.origin.explainRead(s.want.name, err)
	}

	// Each piece is checked, so that a reader which stops early has no bytes of two versions either.
	if _, err := s.origin.checkUnchanged(s.opened, s.want); err != nil {
		return 0, err
	}
	s.off += int64(len(p))
	return len(p), nil
}

func (s *fileSection) Close() error { return s.opened.Close() }
