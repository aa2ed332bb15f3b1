package members

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// Place creates the folder of a new member. A folder that the node has already keeps its bodies.
// isOrigin says that its database is the one from which the three copies grow.
func (k *Keeper) Place(p *wire.PersistentInstance, isOrigin bool) error {
	defer k.doubt(comparing, false)

	dir := k.cfg.Folders.FolderOf(p.ID, p.Bodies.Identity).Dir
	isMarked, err := dir.HasMarker()
	switch {
	case err != nil || isOrigin:
		return err
	case isMarked:
		return k.cfg.Folders.Reclaim(p, dir)
	}

	if err := dir.Create(); err != nil || dir.HasBodies() {
		return err
	}
	return dir.MarkAllRecorded()
}

// Retire deletes the folder of a member that was moved away, unless it has strays, or the bucket has damage.
func (k *Keeper) Retire(ctx context.Context, p *wire.PersistentInstance) error {
	dir := k.cfg.Folders.FolderOf(p.ID, p.Bodies.Identity).Dir
	if dir.HasStrays() {
		k.log.Warn("the folder of a former member stays, because it has files that belong to no object", "dir", dir.Path())
		return nil
	}

	// A damaged object does not keep the others from being complete, and this folder may have its last intact copy.
	return k.cfg.Catalogs(ctx, p.ID, func(catalog bodies.Catalog) error {
		damaged, err := catalog.Damaged(ctx, 1)
		if err != nil {
			return err
		}
		if len(damaged) > 0 {
			k.log.Warn("the folder of a former member stays, because the bucket has damaged objects", "dir", dir.Path())
			return nil
		}
		return k.Remove(p)
	})
}

// Remove deletes this node's folder of a bucket, unless another agent has adopted it.
func (k *Keeper) Remove(p *wire.PersistentInstance) error {
	return k.cfg.Folders.DiscardUnlessAdopted(p)
}
