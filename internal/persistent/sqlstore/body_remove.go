package sqlstore

import (
	"context"
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// maxStuck is how many bodies a pass steps over. More mean that the store deletes nothing.
const maxStuck = 4 * sweepBodies

// bodyRemover is the part of a bodies.Store that a removal needs.
type bodyRemover interface {
	Remove(ctx context.Context, names []bodies.Name) error
}

// bodyRemoval is one pass over dead bodies. It steps over those that the store refuses to delete.
type bodyRemoval struct {
	b     *Backend
	store bodyRemover
	swept *objects.Swept

	stuck int   // their versions stay, so the next query skips as many
	cause error // names the first of them
}

// remove deletes the bodies of versions, and then forgets those versions. It halves a batch that fails,
// until it has found the bodies that are to blame.
func (r *bodyRemoval) remove(ctx context.Context, versions []any) error {
	names := namesOf(versions)
	err := r.store.Remove(ctx, names)
	switch {
	case err == nil:
		return r.b.forgetVersions(ctx, versions, r.swept)
	case r.isOutage(ctx, err):
		return err
	case len(versions) == 1:
		r.stuck++
		if r.cause == nil {
			r.cause = fmt.Errorf("the body %s cannot be deleted: %w", names[0], err)
		}
		return nil
	}

	for half := range slices.Chunk(versions, (len(versions)+1)/2) {
		if err := r.remove(ctx, half); err != nil {
			return err
		}
	}
	return nil
}

// namesOf is the inverse of versionsOf.
func namesOf(versions []any) []bodies.Name {
	names := make([]bodies.Name, len(versions))
	for i, v := range versions {
		column, _ := v.([]byte)
		copy(names[i][:], column)
	}
	return names
}

// isOutage reports whether a failure concerns all bodies. A removal of none only asks for the marker.
func (r *bodyRemoval) isOutage(ctx context.Context, err error) bool {
	return ctx.Err() != nil || wire.AsError(err).RetryAfter > 0 || r.stuck >= maxStuck || r.store.Remove(ctx, nil) != nil
}

func (b *Backend) forgetVersions(ctx context.Context, versions []any, s *objects.Swept) error {
	extents, err := b.change(ctx, "DELETE FROM framedb_chunks WHERE version "+inList(versions), versions...)
	if err != nil {
		return err
	}
	s.Chunks += int(extents)

	uploads, err := b.change(ctx, "DELETE FROM framedb_uploads WHERE dead = 1 AND version "+inList(versions), versions...)
	s.Uploads += int(uploads)
	return err
}
