package links

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/glob"
)

// namesTogether is how many names a walk reads between two signs of life.
const namesTogether = 1000

func (d *directory) walk(ctx context.Context, dirName string, v visitor) error {
	if _, why := d.hidesPath(dirName); why != "" {
		return nil
	}

	dir, err := d.enter(dirName)
	if err == nil {
		dir, err = dir.OpenRoot(".") // a symbolic link on the way makes enter close the other
	}
	if err != nil {
		return d.noteFailure(dirName, err, v)
	}
	defer dir.Close()

	return d.walkOpen(ctx, dir, dirName, v)
}

// lostAndFound lies at the top of each ext4 volume, and only root may read it. It has none of the user's files.
const lostAndFound = "lost+found/"

// noteFailure handles a name that cannot be examined. Only one that is known to be missing is gone.
func (d *directory) noteFailure(name string, err error, v visitor) error {
	if name == "" {
		return explainRoot(d.node, d.path, err)
	}

	if name == lostAndFound && errors.Is(err, fs.ErrPermission) {
		return nil
	}

	if !isMissing(err) {
		v.leaveOut(name, wire.LeftOutUnreadable)
		v.keep(strings.TrimSuffix(name, "/"))
	}
	return nil
}

// walkOpen holds the names of one directory for each level. It examines each name only when its turn
// has come, so that the first files are visited early.
func (d *directory) walkOpen(ctx context.Context, dir *os.Root, dirName string, v visitor) error {
	names, err := d.namesFor(ctx, dir, dirName, v.files())
	if ctx.Err() != nil {
		return ctx.Err()
	} else if err != nil {
		return d.noteFailure(dirName, err, v)
	}

	// A directory sorts as its name and a slash, so "a" waits for "a.txt". One that begins to wait
	// later sorts earlier.
	var waiting []string
	descendBefore := func(name string, isEnd bool) error {
		for len(waiting) > 0 && (isEnd || waiting[len(waiting)-1]+"/" < name) {
			base := waiting[len(waiting)-1]
			waiting = waiting[:len(waiting)-1]
			if err := d.descend(ctx, dir, dirName, base, v); err != nil {
				return err
			}
		}
		return ctx.Err()
	}

	for _, base := range names {
		if err := descendBefore(base, false); err != nil {
			return err
		}

		isDir, err := d.examine(ctx, dir, dirName, base, v)
		if err != nil {
			return err
		}
		if isDir && v.files().MayMatchBelow(dirName+base) {
			waiting = append(waiting, base)
		}
	}
	return descendBefore("", true)
}

// namesFor returns the sorted names that may lead to one of the files. A single file needs no listing.
func (d *directory) namesFor(ctx context.Context, dir *os.Root, dirName string, files glob.Pattern) ([]string, error) {
	if name, isWhole := files.Prefix(); isWhole && !strings.Contains(name, "/") {
		if _, err := d.lookUp(name); isMissing(err) {
			return nil, nil
		}
		return []string{name}, nil
	}

	names, err := d.readNames(ctx, dir)
	if files == "" {
		return names, err
	}
	return slices.DeleteFunc(names, func(base string) bool {
		d.watch.Progress()
		return !files.Match(dirName+base) && !files.MayMatchBelow(dirName+base)
	}), err
}

func (d *directory) readNames(ctx context.Context, dir *os.Root) (names []string, err error) {
	opened, err := dir.Open(".")
	if err != nil {
		return nil, err
	}
	defer opened.Close()

	for ctx.Err() == nil {
		more, err := opened.Readdirnames(namesTogether)
		d.watch.Progress()
		names = append(names, more...)

		if err == io.EOF {
			break
		} else if err != nil {
			return nil, err
		}
	}

	d.watch.Aside(func() error {
		slices.Sort(names)
		return nil
	})
	return slices.Compact(names), nil // a directory that is being changed may list a name twice
}

func (d *directory) descend(ctx context.Context, parent *os.Root, parentName, base string, v visitor) error {
	name := parentName + base + "/"

	dir, err := d.openChild(parent, parentName, base)
	if err != nil {
		return d.noteFailure(name, err, v)
	}
	defer dir.Close()

	return d.walkOpen(ctx, dir, name, v)
}

// examine visits or leaves out one name, unless it is a directory to descend into.
func (d *directory) examine(ctx context.Context, dir *os.Root, dirName, base string, v visitor) (isDir bool, err error) {
	name := dirName + base
	if why := d.hides(name); why != "" {
		v.leaveOut(name, why)
		return false, nil
	}

	info, err := dir.Lstat(base)
	d.watch.Progress()

	switch {
	case err != nil:
		return false, d.noteFailure(name, err, v)
	case info.IsDir() && d.isReserved(info):
		v.leaveOut(name, wire.LeftOutExcluded)
	case info.IsDir() && d.makesKey(name+"/x"):
		return true, nil
	case info.IsDir():
		v.leaveOut(name+"/", wire.LeftOutInvalidName)
	case info.Mode()&fs.ModeSymlink != 0:
		return d.examineSymlink(ctx, name, v)
	case !info.Mode().IsRegular():
		v.leaveOut(name, wire.LeftOutSpecial)
	default:
		return false, d.visitValid(d.withTarget(fileOf(name, info), ""), v)
	}
	return false, nil
}

func (d *directory) examineSymlink(ctx context.Context, name string, v visitor) (isDir bool, err error) {
	f, err := d.stat(ctx, name)
	if err == nil {
		return false, d.visitValid(f, v)
	} else if err != errMissing {
		return false, d.noteFailure(name, err, v)
	}

	target, err := d.openTarget(name)
	if isMissing(err) {
		v.leaveOut(name, wire.LeftOutSymlink)
		return false, nil
	} else if err != nil {
		return false, d.noteFailure(name+"/", err, v)
	}
	target.Close()

	if !d.makesKey(name + "/x") {
		v.leaveOut(name+"/", wire.LeftOutInvalidName)
		return false, nil
	}
	return true, nil
}

// visitValid visits a file, unless its name makes no key.
func (s selection) visitValid(f file, v visitor) error {
	if !s.makesKey(f.name) {
		v.leaveOut(f.name, wire.LeftOutInvalidName)
		return nil
	}
	return v.visit(f)
}
