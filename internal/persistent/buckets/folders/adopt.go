package folders

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

// Folder is the folder of a bucket on this node, whether or not Raft knows that bucket.
type Folder struct {
	*Dir
	Identity string
}

// FindFolder returns the folder to adopt. An empty identity stands for the only folder of that name.
// It changes nothing. It notices another agent on the same folder, but not one that serves a copy.
//
// Errors: ErrNotFound, ErrInvalidArgument (there are several), ErrConflict (it is not a bucket's, or
// another agent serves it), ErrUnavailable.
func (s *Service) FindFolder(id wire.FrameDBID, identity string) (Folder, error) {
	identities, err := s.identitiesOf(id, identity)
	switch {
	case err != nil:
		return Folder{}, wire.Errorf(wire.CodeUnavailable, "cannot read bodies_dir on node %s: %v", s.cfg.Node, err)
	case len(identities) == 0:
		return Folder{}, s.noFolder(id, identity)
	case len(identities) > 1:
		return Folder{}, wire.InField("identity", wire.Errorf(wire.CodeInvalidArgument,
			"%s on node %s has several folders of a bucket %s: give one of %s", s.cfg.Dir, s.cfg.Node, id, s.withCreationTimes(id, identities)))
	}

	folder := s.FolderOf(id, identities[0])
	isMarked, err := folder.HasMarker()
	switch {
	case err != nil:
		return Folder{}, folder.unreadable(err)
	case !isMarked:
		return Folder{}, wire.Errorf(wire.CodeConflict, "%s on node %s is not a bucket's folder, or has been renamed: its file %q must say %q",
			folder.path, s.cfg.Node, MarkerFile, strings.TrimSpace(folder.marker))
	case s.locks.isTaken(folder.path):
		return Folder{}, wire.Errorf(wire.CodeConflict,
			"another agent serves %s: first stop that agent, or run framedb bucket remove %s --keep-data there", folder.path, id)
	}
	return folder, nil
}

// identitiesOf returns those of the folders of a name. If only is not empty, it returns no other.
func (s *Service) identitiesOf(id wire.FrameDBID, only string) (identities []string, err error) {
	entries, err := os.ReadDir(s.cfg.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	for _, entry := range entries {
		name, identity, ok := bucketOfFolder(entry.Name())
		if ok && name == id && !entry.Type().IsRegular() && (only == "" || only == identity) {
			identities = append(identities, identity)
		}
	}
	return identities, nil
}

// NamesIn returns the names of the buckets whose folders it can see in a bodies_dir.
func NamesIn(dir string) (names []wire.FrameDBID) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if name, _, ok := bucketOfFolder(entry.Name()); ok && !entry.Type().IsRegular() {
			names = append(names, name)
		}
	}
	return slices.Compact(names)
}

// withCreationTimes lists identities so that an operator can tell the former bucket from a later one.
func (s *Service) withCreationTimes(id wire.FrameDBID, identities []string) string {
	var list []string
	for _, identity := range identities {
		if marker, err := os.Stat(filepath.Join(s.FolderOf(id, identity).path, MarkerFile)); err == nil {
			identity += " (created " + marker.ModTime().UTC().Format(time.RFC3339) + ")"
		}
		list = append(list, identity)
	}
	return strings.Join(list, ", ")
}

func (s *Service) noFolder(id wire.FrameDBID, identity string) error {
	if identity == "" {
		identity = "IDENTITY"
	}

	return wire.Errorf(wire.CodeNotFound, "node %s has no folder %s: copy or mount it there, correct the setting bodies_dir, or give another --node",
		s.cfg.Node, filepath.Join(s.cfg.Dir, string(id)+"."+identity))
}

// FolderOf returns a folder of this node, whoever has claimed it. It need not exist.
func (s *Service) FolderOf(id wire.FrameDBID, identity string) Folder {
	p := &wire.PersistentInstance{ID: id}
	p.Bodies = &wire.Bodies{Node: s.cfg.Node, Identity: identity}

	dir := s.Dir(p)
	dir.guard = nil // an adoption examines a folder whoever has claimed it
	return Folder{Dir: dir, Identity: identity}
}

// Description returns nil for a folder that only data format 6 has written.
//
// Errors: ErrConflict (it is damaged, or of a later version), ErrUnavailable.
func (f Folder) Description() (*Description, error) { return f.readDescription(f.Identity) }

// remedyForUnreadable names the usual cause: a copy keeps the owner that it had on another machine.
const remedyForUnreadable = "The folder and all its files must belong to the agent's user"

// Unreadable gives an error of the file system a code and a remedy.
func (f Folder) Unreadable(err error) error { return f.unreadable(f.explain(err)) }

// unreadable adds the remedy to an error of explain.
func (f Folder) unreadable(err error) error {
	return wire.Errorf(wire.CodeUnavailable, "%s. %s", wire.AsError(err).Message, remedyForUnreadable)
}

// RemedyForLostDatabase is for a folder whose database is missing.
func (d *Dir) RemedyForLostDatabase() string {
	return "Put that at " + filepath.Join(d.path, databaseFolder) + ", or SQLite's file into " + filepath.Join(d.path, SQLiteFolder) +
		"; an older bucket has had it in the data directory, as storage/" + string(d.id) +
		" or storage/.set-aside-" + string(d.id) + "-TIME. If it is lost, run " + d.RebuildCommand() +
		". That finds the large objects; objects and results up to 128 KiB return only from a backup"
}

// RebuildCommand returns the command that replaces the database of the folder.
func (d *Dir) RebuildCommand() string {
	return "framedb bucket adopt " + string(d.id) + " --node " + string(d.node) + " --rebuild" + d.addrFlag
}

// RepairCommand returns the command that also restores from backups what a rebuild loses.
func (d *Dir) RepairCommand() string { return findings.RepairCommand(d.id) + d.addrFlag }
