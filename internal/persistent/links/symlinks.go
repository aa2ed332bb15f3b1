package links

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/objectdir"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// maxDirectorySymlinks bounds the symbolic links to directories on the way to one file. Directories that
// all link to each other have no loop on most ways through them, but too many ways for a scan to end.
const maxDirectorySymlinks = 3

// following says where the symbolic links of a directory may lead, beyond the files that it shows itself.
//
// The path of a target only says where to look. It is then opened through a directory that is allowed, and
// that follows nothing. So a symbolic link that changes in between leads nowhere else.
type following struct {
	// followed has the directories of wire.LinkSpec.FollowSymlinks.
	followed []*directory
	// openAny, if not nil, opens the directory of any other target that is a file.
	openAny func(path string) (*directory, error)

	// plain is the origin itself, without following. loose is the latest result of openAny. Both may be nil.
	plain, loose *directory
	// realParent is the real path of parent, the latest directory that withTarget has resolved.
	parent, realParent string
}

// openFollowed checks each directory as the origin was checked.
//
// Errors: ErrUnavailable with Field "follow_symlinks".
func (l *link) openFollowed(d *directory) error {
	origins, isGranted := l.service.cfg.Origins, l.GrantedBy == d.node
	open := func(path string) (*directory, error) {
		opened, err := origins.openDirectory(d.node, path, isGranted)
		if err == nil {
			opened.watch, opened.listings = d.watch, d.listings
		}
		return opened, err
	}

	for _, path := range l.FollowSymlinks {
		opened, err := open(path)
		if err != nil {
			return wire.InField("follow_symlinks", err)
		}
		d.followed = append(d.followed, opened)
	}

	if origins.followsFiles && isGranted {
		d.openAny = open
	}
	return nil
}

func (f *following) followsSymlinks() bool { return len(f.followed) > 0 || f.openAny != nil }

func (f *following) closeFollowed() {
	for _, d := range f.followed {
		d.close()
	}
	if f.plain != nil {
		f.plain.closeLast() // its root is the origin's
	}
	if f.loose != nil {
		f.loose.close()
	}
}

// roots returns the directories that an admin has named: the origin, and then the followed ones.
func (d *directory) roots() []*directory { return append([]*directory{d}, d.followed...) }

// nameOfPath returns the name of a real path below the root, which is empty for the root itself.
func (d *directory) nameOfPath(real string) (name string, isBelow bool) {
	if !contains(d.real, real) {
		return "", false
	}
	return strings.TrimPrefix(real[len(d.real):], "/"), true
}

// targetOf returns the real path to which a symbolic link leads. The patterns of the link also hold for that.
func (d *directory) targetOf(name string) (string, error) {
	real, err := filepath.EvalSymlinks(d.real + "/" + name)

	// A failing disk says nothing about the name.
	errno, isErrno := errors.AsType[syscall.Errno](err)
	if isErrno && !isMissing(errno) && !errors.Is(errno, fs.ErrPermission) && errno != syscall.ELOOP {
		return "", err
	}

	// A target that may not be examined is unreadable, as it would be without the symbolic link.
	denied, hasPath := errors.AsType[*fs.PathError](err)
	if hasPath && errors.Is(err, fs.ErrPermission) && d.isWithinReach(denied.Path) {
		return "", err
	}

	if own, isOwn := d.nameOfPath(real); err != nil || (isOwn && d.exclude.Excludes(own)) {
		return "", errMissing
	}
	return real, nil
}

// isWithinReach reports whether the link would show a file at a real path: below a followed directory, or as its own.
func (d *directory) isWithinReach(real string) bool {
	own, isOwn := d.nameOfPath(real)
	if holder, _ := d.followedAbove(real); holder != nil {
		return !isOwn || !d.exclude.Excludes(own)
	}

	_, why := d.hidesPath(own)
	return isOwn && why == ""
}

// followedAbove returns the followed directory in which a real path lies, or nil, and the name below it.
func (d *directory) followedAbove(real string) (*directory, string) {
	for _, holder := range d.followed {
		if name, isBelow := holder.nameOfPath(real); isBelow {
			return holder, name
		}
	}
	return nil, ""
}

// holderOfFile returns the directory through which a target may be opened, or nil, and the name below it.
func (d *directory) holderOfFile(real string) (*directory, string) {
	if holder, name := d.followedAbove(real); holder != nil {
		return holder, name
	}

	if name, isOwn := d.nameOfPath(real); isOwn {
		if _, why := d.hidesPath(name); why == "" {
			if d.plain == nil {
				d.plain = &directory{root: d.root, reserved: d.reserved, reservedName: d.reservedName, watch: d.watch, listings: d.listings}
			}
			return d.plain, name
		}
	}
	if d.openAny == nil {
		return nil, ""
	}

	if parent := filepath.Dir(real); d.loose == nil || d.loose.path != parent {
		if d.loose != nil {
			d.loose.close()
		}
		d.loose, _ = d.openAny(parent) // it refuses what belongs to the system or to the agent
	}
	return d.loose, filepath.Base(real)
}

// findTarget is like find, for a symbolic link that may be followed.
func (d *directory) findTarget(name string) (found, error) {
	real, err := d.targetOf(name)
	if err != nil {
		return found{}, err
	}
	holder, name := d.holderOfFile(real)
	if holder == nil || name == "" {
		return found{}, errMissing
	}

	f, err := holder.lookUp(name)
	if err == nil && !f.info.Mode().IsRegular() {
		err = errMissing
	}
	f.target = real
	return f, err
}

// withTarget makes a file's state depend on where its name leads. target is that of found.
func (d *directory) withTarget(f file, target string) file {
	if target == "" && len(d.followed) > 0 { // a directory on the way may be a symbolic link
		if parent := path.Join(d.real, path.Dir(f.name)); parent != d.parent {
			d.parent, d.realParent = parent, realPath(parent)
		}
		if d.realParent != d.parent {
			target = path.Join(d.realParent, path.Base(f.name))
		}
	}
	if target == "" {
		return f
	}

	if own, isOwn := d.nameOfPath(target); isOwn { // the origin may move
		target = own
	}
	f.state.Changed = bodies.WithTarget(f.state.Changed, target)
	return f
}

// openTarget opens the directory to which a symbolic link leads. It returns errMissing unless that is followed.
func (d *directory) openTarget(name string) (*os.Root, error) {
	if len(d.followed) == 0 {
		return nil, errMissing
	}

	real, err := d.targetOf(name)
	if err != nil {
		return nil, err
	}
	holder, below := d.followedAbove(real)
	if holder == nil || d.hasExcludedBelow(real) || d.isEndless(name, real) {
		return nil, errMissing
	}

	if below != "" {
		below += "/"
	}
	dir, err := holder.enter(below)
	if err != nil {
		return nil, err
	}
	return dir.OpenRoot(".")
}

// hasExcludedBelow reports whether a pattern names a path below a directory of the origin. Under the
// directory's second name, the pattern would not match.
func (d *directory) hasExcludedBelow(real string) bool {
	own, isOwn := d.nameOfPath(real)
	return isOwn && slices.ContainsFunc(d.exclude, func(pattern string) bool { return objectdir.LeadsBelow(pattern, own) })
}

// isEndless reports whether a symbolic link leads back to a directory on the way to it, or is one too many.
// It depends on the name alone, so that reads and scans agree.
func (d *directory) isEndless(name, target string) bool {
	symlinks, above := 0, d.real

	for part := range strings.SplitSeq(path.Dir(name), "/") {
		if contains(target, above) {
			return true
		}

		next := filepath.Join(above, part)
		above = realPath(next)
		if above != next {
			symlinks++
		}
	}
	return contains(target, above) || symlinks >= maxDirectorySymlinks
}
