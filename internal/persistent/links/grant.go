package links

import (
	"bytes"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
)

// maxRootSymlinks bounds the symbolic links on the way to a root, as Linux does.
const maxRootSymlinks = 40

// grant describes the directory that an admin has linked. Its path alone would not do, because others may
// be able to change where that leads. A grant has no device number, which a reboot may change.
type grant struct {
	Node wire.NodeName `json:"node"`
	// Symlinks are those on the way to the root, in the order in which they are followed.
	Symlinks []symlink `json:"symlinks,omitempty"`
	Inode    uint64    `json:"inode"`
	Owner    owner     `json:"owner"`
	// Followed has the grant of each directory of wire.LinkSpec.FollowSymlinks, by its path.
	Followed map[string]*grant `json:"followed,omitempty"`
}

type owner struct {
	User  uint32 `json:"user"`
	Group uint32 `json:"group"`
}

// symlink has bytes, because JSON would change a name that is not UTF-8.
type symlink struct {
	Path   []byte `json:"path"`
	Target []byte `json:"target"`
	// Depth is 0 for a part of the origin's own path, and one more for a part of a symbolic link's target.
	Depth int `json:"depth,omitempty"`
}

func (d *directory) owner() owner {
	stat := d.info.Sys().(*syscall.Stat_t)
	return owner{stat.Uid, stat.Gid}
}

// describe returns the grant that would allow this root. It looks only once, so that a caller stores what it has checked.
//
// Errors: ErrUnavailable.
func (d *directory) describe() (*grant, error) {
	if d.described != nil {
		return d.described, nil
	}

	g := &grant{Node: d.node, Inode: d.info.Sys().(*syscall.Stat_t).Ino, Owner: d.owner()}
	if d.real != d.path {
		end, err := g.follow("/", d.path, 0)
		if err != nil {
			return nil, explainRoot(d.node, d.path, err)
		}

		// Some file systems report the spelling by which a directory was first opened.
		if !differOnlyInSpelling(end, d.real) {
			return nil, unavailable("%s has changed while node %s was opening it: retry", d.path, d.node)
		}
	}

	for _, followed := range d.followed {
		described, err := followed.describe()
		if err != nil {
			return nil, err
		}

		if g.Followed == nil {
			g.Followed = map[string]*grant{}
		}
		g.Followed[followed.path] = described
	}

	d.described = g
	return g, nil
}

// follow returns where a path leads from dir, and notes the symbolic links on its way. dir has none.
func (g *grant) follow(dir, path string, depth int) (string, error) {
	if filepath.IsAbs(path) {
		dir = "/"
	}

	for part := range strings.SplitSeq(path, "/") {
		next := filepath.Join(dir, part)
		info, err := os.Lstat(next)
		if err != nil {
			return "", err
		}
		if info.Mode()&fs.ModeSymlink == 0 {
			dir = next
			continue
		}

		target, err := os.Readlink(next)
		if err != nil {
			return "", err
		}
		if len(g.Symlinks) == maxRootSymlinks {
			return "", syscall.ELOOP
		}

		g.Symlinks = append(g.Symlinks, symlink{Path: []byte(next), Target: []byte(target), Depth: depth})
		if dir, err = g.follow(dir, target, depth+1); err != nil {
			return "", err
		}
	}
	return dir, nil
}

// compareSymlinks returns the first of seen that the grant does not allow, or "". A granted symbolic link may
// get any new target, and isRetargeted reports that one has.
func (g *grant) compareSymlinks(seen []symlink) (unknown string, isRetargeted bool) {
	for len(seen) > 0 {
		s := seen[0]
		seen = seen[1:]

		i := slices.IndexFunc(g.Symlinks, func(granted symlink) bool { return bytes.Equal(granted.Path, s.Path) })
		if i < 0 {
			return string(s.Path), false
		}
		if bytes.Equal(g.Symlinks[i].Target, s.Target) {
			continue
		}

		isRetargeted = true
		for len(seen) > 0 && seen[0].Depth > s.Depth {
			seen = seen[1:]
		}
	}
	return "", isRetargeted
}

// isSameDirectory compares what all nodes see alike of a network file system.
func (g *grant) isSameDirectory(seen *grant) bool {
	return seen.Inode == g.Inode && seen.Owner == g.Owner
}

// granted returns nil if nothing is known of the link's root, as for a link of an older version. A shared
// link keeps its grant on a new node, because no admin has seen what that node finds.
func (l *link) granted(m memory) *grant {
	switch {
	case m.Grant != nil && (m.Grant.Node == l.scanner || l.Shared):
		return m.Grant
	case m.Root == "" && l.isHere():
		return l.service.admissions.checkedAt(l.Origin)
	}
	return nil
}

// checkGrant fails if the root, or a followed directory, is not the one that was linked. isRetargeted reports
// that the root is another one with good right.
//
// Errors: ErrUnavailable, with the remedy.
func (l *link) checkGrant(t tree, m memory) (isRetargeted bool, err error) {
	d, isDirectory := t.(*directory)
	granted := l.granted(m)
	if !isDirectory || granted == nil {
		return false, nil
	}

	for _, followed := range d.followed {
		known := granted.Followed[followed.path]
		if checked := l.service.admissions.checkedAt(l.Origin); known == nil && checked != nil && l.isHere() {
			known = checked.Followed[followed.path] // the link has got it since its last scan
		}
		if known == nil {
			continue
		}

		if _, err := l.compareGrant(followed, known); err != nil {
			return false, err
		}
	}
	return l.compareGrant(d, granted)
}

// compareGrant is checkGrant for one directory.
func (l *link) compareGrant(d *directory, granted *grant) (isRetargeted bool, err error) {
	seen, err := d.describe()
	if err != nil {
		return false, err
	}

	// Another node may reach a shared directory through symbolic links of its own.
	if seen.Node != granted.Node && granted.isSameDirectory(seen) {
		return false, nil
	}

	const remedy = "Put the linked directory back, or accept this one with %s"
	command := l.forceCommand()
	unknown, isRetargeted := granted.compareSymlinks(seen.Symlinks)
	switch {
	case unknown != "":
		return false, unavailable("%q has become a symbolic link on node %s, so %s now leads to %q. "+remedy, unknown, d.node, d.path, d.real, command)
	case isRetargeted:
		return true, l.service.cfg.Origins.checkMovedSecrets(d)
	case seen.Inode != granted.Inode && seen.Owner != granted.Owner:
		return false, unavailable("%s on node %s is not the directory that was linked, and has another owner or group: "+
			"its mount may be missing, or it was replaced. "+remedy, d.path, d.node, command)
	}
	return false, nil
}

// grantOf returns what to remember of a root that has passed checkRoot. It is nil for S3.
func grantOf(t tree) (*grant, error) {
	if d, isDirectory := t.(*directory); isDirectory {
		return d.describe()
	}
	return nil, nil
}

// renewGrant checks the root of a ready link, and remembers what has changed with good right. That gives a
// link of an older version its grant without a scan. The caller has the link's turn.
func (l *link) renewGrant(ctx context.Context, m memory) error {
	seen, err := enterUnchecked(ctx, l, func(ctx context.Context, t tree, _ *hang.Watch) (*grant, error) {
		if err := l.checkRoot(ctx, t, m); err != nil {
			return nil, err
		}
		return grantOf(t)
	})
	if err != nil || reflect.DeepEqual(seen, m.Grant) {
		return err
	}

	limited, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()

	renewed := m // an abandoned call may still read m
	renewed.Grant = seen
	_ = l.remember(limited, renewed) // a full disk makes no link unavailable, and the next look tries again
	return nil
}
