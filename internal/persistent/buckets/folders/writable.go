package folders

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
)

// WhyUnwritable returns why no file can be made in a folder, and what helps. It writes nothing, and
// ignores the free bytes. Both texts are empty if it sees no reason, or no folder.
func WhyUnwritable(path string) (why, remedy string) {
	switch err := unix.Access(path, unix.W_OK); {
	case errors.Is(err, unix.EROFS):
		return "is on a read-only file system", "Look for errors of the disk in the kernel's log, and mount it for writing."
	case errors.Is(err, fs.ErrPermission):
		return "may not be written by the agent", "Give the folder and all below it to the agent's user."
	}

	if lacksInodes(path) {
		return "is on a file system without free inodes", "Enlarge that file system, or move files off it."
	}
	return "", ""
}

func lacksInodes(path string) bool {
	var disk unix.Statfs_t
	return unix.Statfs(path, &disk) == nil && disk.Files > 0 && disk.Ffree == 0
}

// existingAncestor returns path, or the nearest directory above it that exists.
func existingAncestor(path string) string {
	for path != filepath.Dir(path) {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		path = filepath.Dir(path)
	}
	return path
}

// CheckWritable returns an ErrConflict if the agent cannot make the folder of a bucket.
func (s *Service) CheckWritable() error {
	dir := existingAncestor(s.cfg.Dir)
	if why, remedy := WhyUnwritable(dir); why != "" {
		return wire.Errorf(wire.CodeConflict, "node %s cannot create a bucket in its bodies_dir: %s %s. %s", s.cfg.Node, dir, why, remedy)
	}
	return nil
}

// CheckDisk is like CheckWritable. It also fails if the folders of all buckets that this node has had are
// missing. Their disk is then probably not mounted, and would hide a new bucket when it returns.
func (s *Service) CheckDisk() error {
	var missing []string
	for _, p := range s.cfg.View().PersistentInstances() {
		dir := s.Dir(p)
		if dir == nil || dir.isMember || p.Status.ObservedGeneration == 0 || p.Status.Phase == wire.PhaseRemoving {
			continue
		}
		if _, err := os.Stat(dir.path); !errors.Is(err, fs.ErrNotExist) {
			return s.CheckWritable()
		}
		missing = append(missing, string(p.ID))
	}

	if len(missing) == 0 {
		return s.CheckWritable()
	}
	return wire.Errorf(wire.CodeConflict, "%s on node %s lacks the folders of all its buckets (%s), so its disk is probably not mounted: mount it. "+
		"If that disk is lost, first run framedb bucket remove %s --keep-data, and likewise for the others",
		s.cfg.Dir, s.cfg.Node, strings.Join(missing, ", "), missing[0])
}
