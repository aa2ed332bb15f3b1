package buckets

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/copies"
)

// straysFile is empty. It says that a member's folder has files which the database does not know.
const straysFile = "has-strays"

// Place creates the folder of a new member. A folder that the node has already keeps its bodies.
// isOrigin says that its database is the one from which the three copies grow.
func (k *Keeper) Place(p *wire.PersistentInstance, isOrigin bool) error {
	defer k.doubt(comparing, false)

	dir := k.service.folderOf(p.ID, p.Bodies.Identity).Dir
	isMarked, err := dir.hasMarker()
	switch {
	case err != nil || isOrigin:
		return err
	case isMarked:
		return k.service.reclaim(p, dir)
	}

	if err := dir.Create(); err != nil || dir.hasBodies() {
		return err
	}
	return dir.markAllRecorded()
}

// reclaim takes a folder that the node has already. It sets aside the outdated database of one that was once
// the bucket's only folder, because a later adoption would prefer that to the member's.
func (s *Service) reclaim(p *wire.PersistentInstance, dir *Dir) error {
	if s.locks.isTaken(dir.path) {
		return wire.Errorf(wire.CodeConflict, "another agent serves the folder %s: give each agent a bodies_dir of its own", dir.path)
	}

	// The disk may come from the node of a former member.
	if found, isAnothers := s.laterClaim(p, dir.path); isAnothers {
		if _, isMember := copies.MemberOn(p, found.Node); isMember || found.Deployment != s.self().Deployment {
			return wire.Errorf(wire.CodeConflict, "the folder %s belongs to the agent of node %.64q: move it out of bodies_dir, or choose another node", dir.path, found.Node)
		}
		if err := s.writeClaim(p, dir); err != nil {
			return dir.explain(err)
		}
	}

	database := filepath.Join(dir.path, databaseFolder)
	if _, err := os.Stat(filepath.Join(database, "data")); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return dir.explain(os.Rename(database, database+".before-"+time.Now().UTC().Format("20060102T150405Z")))
}

// Retire deletes the folder of a member that was moved away, unless it has strays, or the bucket has damage.
func (k *Keeper) Retire(ctx context.Context, p *wire.PersistentInstance) error {
	dir := k.service.folderOf(p.ID, p.Bodies.Identity).Dir
	if dir.hasStrays() {
		k.log.Warn("the folder of a former member stays, because it has files that belong to no object", "dir", dir.path)
		return nil
	}

	// A damaged object does not keep the others from being complete, and this folder may have its last intact copy.
	return k.service.Catalog(ctx, p.ID, func(catalog bodies.Catalog) error {
		damaged, err := catalog.Damaged(ctx, 1)
		if err != nil {
			return err
		}
		if len(damaged) > 0 {
			k.log.Warn("the folder of a former member stays, because the bucket has damaged objects", "dir", dir.path)
			return nil
		}
		return k.Remove(p)
	})
}

// Remove deletes this node's folder of a bucket, unless another agent has adopted it.
func (k *Keeper) Remove(p *wire.PersistentInstance) error {
	s := k.service
	dir := s.folderOf(p.ID, p.Bodies.Identity).Dir
	if s.checkFolder(p, dir.path) != nil {
		return nil
	}

	if err := dir.destroy(func() { s.letGo(dir.path) }); err != nil {
		return err
	}
	s.receipts.remove(dir.path)
	return nil
}

// hasBody reports whether a file is there with its size.
func (d *Dir) hasBody(name bodies.Name, size int64) bool {
	info, err := os.Stat(d.pathOf(name))
	return err == nil && info.Size() == size
}

func (d *Dir) hasStrays() bool {
	_, err := os.Stat(filepath.Join(d.path, straysFile))
	return err == nil
}

// noteStrays remembers what a search has found. The deletions that a former member misses look like
// strays too, so it cannot search when it is retired.
func (d *Dir) noteStrays(found *wire.BucketCheck) {
	path := filepath.Join(d.path, straysFile)
	if found.Strays > 0 {
		_ = os.WriteFile(path, nil, 0o600) // the next search tries again
	} else if found.StraysUnchecked == "" {
		os.Remove(path)
	}
}
