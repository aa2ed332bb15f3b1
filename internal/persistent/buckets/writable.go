package buckets

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/persistent/s3client"
)

// probeFile is written to a store that has refused a body, and deleted at once.
const probeFile = "probe"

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

// probeWrite stores and deletes a small object. It returns nil if the store has no marker, which has a
// finding of its own.
func (f *storeFolder) probeWrite(ctx context.Context) error {
	if f.probe(ctx) != nil {
		return nil
	}

	key := f.prefix + probeFile
	if err := f.client.Upload(ctx, s3client.Upload{Key: key, Source: strings.NewReader(f.marker), Size: int64(len(f.marker))}); err != nil {
		return f.explain(err)
	}

	_ = f.client.Delete(ctx, key) // a refusal does not hinder puts
	return nil
}

// findRefusals returns a finding for each store that has refused a body of this agent, and refuses a probe too.
func (s *Service) findRefusals(ctx context.Context) (list []wire.Finding) {
	for key := range s.refused.Range {
		id := key.(wire.FrameDBID)
		if err := s.probeWrite(ctx, id); err == nil {
			s.refused.Delete(id)
		} else {
			list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.FrameDBs, Node: s.cfg.Node, Storage: id,
				What:   fmt.Sprintf("bucket %s refuses large objects on node %s: %s", id, s.cfg.Node, wire.AsError(err).Message),
				Remedy: "Check the store's free space, and that the agent's key may write."})
		}
	}
	return list
}

func (s *Service) probeWrite(ctx context.Context, id wire.FrameDBID) error {
	p, found := s.cfg.View().Persistent(id)
	if !found || p.Bodies == nil || p.Bodies.Store == "" || p.Status.Phase == wire.PhaseRemoving {
		return nil
	}

	folder, err := s.storeFolder(p)
	if err != nil {
		return nil // a store that the agent does not know has a finding of its own
	}

	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	return folder.probeWrite(ctx)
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
