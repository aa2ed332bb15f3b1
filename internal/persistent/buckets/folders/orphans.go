package folders

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/raftstore/state"
)

// remeasureFactor is how long the size of an orphan is reused, as a multiple of the time that it took
// to measure. The folder may have a million files, or be a copy that is still growing.
const remeasureFactor = 100

// Orphan is a folder without a bucket on this node, as after a removal that has kept it, an adoption
// elsewhere, or the loss of the Raft log. It is never deleted: the agent may have been started with the wrong data directory.
type Orphan struct {
	Folder
	isMarked bool
	// markerErr says why the marker cannot be read.
	markerErr error
	// isTaken says that another agent has locked the folder, or has adopted it after this one.
	isTaken bool
	// namesake is the instance that has the folder's name in Raft, or nil.
	namesake *wire.PersistentInstance
	bytes    int64
	// freshUntil is when bytes is measured again.
	freshUntil time.Time
}

// FindOrphans takes the sizes that are still fresh from before.
func (s *Service) FindOrphans(ctx context.Context, before []Orphan) (orphans []Orphan) {
	// The folders are listed first, because a bucket is known before its folder is created.
	folders, _ := os.ReadDir(s.cfg.Dir) // a node without buckets has no such directory
	view := s.cfg.View()

	for _, entry := range folders {
		id, identity, isBucket := bucketOfFolder(entry.Name())
		if !isBucket || entry.Type().IsRegular() {
			continue
		}

		o := Orphan{Folder: s.FolderOf(id, identity)}
		o.namesake, _ = view.Persistent(id)
		if s.serves(view, o.path) || (IsMovingOn(o.namesake, s.cfg.Node) && o.namesake.Bodies.Identity == identity) {
			continue
		}
		o.isMarked, o.markerErr = o.HasMarker()
		o.isTaken = s.isTaken(o.path)

		i := slices.IndexFunc(before, func(b Orphan) bool { return b.path == o.path && time.Now().Before(b.freshUntil) })
		if i >= 0 {
			o.bytes, o.freshUntil = before[i].bytes, before[i].freshUntil
		} else if _, err := os.Stat(o.path); err == nil {
			start := time.Now()
			o.bytes = bytesBelow(ctx, o.path)
			o.freshUntil = time.Now().Add(remeasureFactor * time.Since(start))
		} else {
			continue // its bucket has just been removed
		}
		orphans = append(orphans, o)
	}
	return orphans
}

// isTaken is false for a claim that this agent has no receipt against. That may be its own, from a lost data directory.
func (s *Service) isTaken(folder string) bool {
	found, _ := readClaim(folder)
	own := s.receipts.read(folder).claim
	return s.locks.isTaken(folder) || (own.Turn > 0 && found.displaces(s.self(), own))
}

// serves reports whether a folder is that of a bucket on this node.
func (s *Service) serves(view *state.View, folder string) bool {
	id, _, _ := bucketOfFolder(filepath.Base(folder))
	p, found := view.Persistent(id)
	return found && s.Dir(p) != nil && s.Dir(p).path == folder
}

// bucketOfFolder reads a name of the form ID.IDENTITY. Others, such as lost+found, are not ours.
func bucketOfFolder(name string) (id wire.FrameDBID, identity string, ok bool) {
	identity = strings.TrimPrefix(filepath.Ext(name), ".")
	id = wire.FrameDBID(strings.TrimSuffix(name, "."+identity))

	return id, identity, len(identity) == 16 && strings.Trim(identity, "0123456789abcdef") == "" && id.Validate() == nil
}

// bytesBelow adds up the files that it can see.
func bytesBelow(ctx context.Context, folder string) (bytes int64) {
	fs.WalkDir(os.DirFS(folder), ".", func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return ctx.Err()
	})
	return bytes
}

// OrphanFindings returns a finding for each result of FindOrphans that is still an orphan.
func (s *Service) OrphanFindings(orphans []Orphan) (list []wire.Finding) {
	// A folder may have been adopted since, and nobody must take a live one for unused.
	view := s.cfg.View()
	for _, o := range orphans {
		if o.namesake, _ = view.Persistent(o.id); !s.serves(view, o.path) {
			list = append(list, o.finding(s.cfg.Node))
		}
	}
	return list
}

func (o Orphan) finding(node wire.NodeName) wire.Finding {
	f := wire.Finding{Grade: wire.GradeWarning, Notice: true, Check: findings.Disk, Node: node,
		What:    fmt.Sprintf("the folder %s on node %s has %.1f MiB, and belongs to no bucket", o.path, node, float64(o.bytes)/(1<<20)),
		Command: findings.AdoptCommand(o.id, node, o.Identity)}

	switch other := o.namesake; {
	case o.markerErr != nil:
		f.What = fmt.Sprintf("the folder %s on node %s belongs to no bucket, and cannot be read", o.path, node)
		f.Remedy = remedyForUnreadable + ". Keep it, because it may be a whole bucket."
	case !o.isMarked:
		f.Remedy = "It lacks a bucket's marker, as after an interrupted copy or removal. Keep it unless you are sure that nobody needs its files."
		f.Command = "framedb bucket list"
	case o.isTaken:
		f.What = fmt.Sprintf("the folder %s on node %s has %.1f MiB, and belongs to another agent", o.path, node, float64(o.bytes)/(1<<20))
		f.Remedy = "Keep it, because it is that agent's bucket. Adopt it only after that agent has stopped for good."
	case other == nil:
		f.Remedy = "It can be adopted, with its objects. Keep it unless you are sure that nobody needs them."
	case other.Bodies == nil || other.Bodies.Identity != o.Identity:
		f.Remedy = fmt.Sprintf("It can be adopted, with its objects, once nothing else has the name %s. "+
			"Keep it unless you are sure that nobody needs them.", o.id)
	case other.Layout().Kind == wire.FilesOnMembers:
		f.What = fmt.Sprintf("the folder %s on node %s has %.1f MiB, and is a former copy of bucket %s", o.path, node, float64(o.bytes)/(1<<20), o.id)
		f.Remedy = "The agent deletes it once all three copies are complete, unless it has strays, the bucket has damage, or a move was forced. " +
			"In those cases, keep it until a check finds the bucket whole."
		f.Command = "framedb bucket check " + string(o.id)
	default:
		f.What = fmt.Sprintf("the folder %s on node %s has %.1f MiB, and is a copy of bucket %s, which is on node %s",
			o.path, node, float64(o.bytes)/(1<<20), o.id, other.Bodies.Node)
		f.Remedy = fmt.Sprintf("It lacks later changes. Adopt it if node %s is lost, and keep it until a check finds the bucket whole.", other.Bodies.Node)
		f.Command = "framedb bucket check " + string(o.id)
	}
	return f
}
