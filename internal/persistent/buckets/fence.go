package buckets

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/raftstore/state"
)

// liftTimeout bounds the lifting of a fence after a removal has failed.
const liftTimeout = 5 * time.Second

// ErrNotEmpty is returned when RemoveIfEmpty finds an object.
var ErrNotEmpty = errors.New("the bucket is not empty")

// Fences removes empty buckets, and loses no put that is acknowledged meanwhile. DESIGN.md has the rules.
type Fences struct {
	Catalogs bodies.Catalogs
	Propose  func(context.Context, wire.RequestID, state.Command) (state.Result, error)
}

// RemoveIfEmpty begins the removal of a bucket, and returns the index of that change.
//
// Errors: ErrNotEmpty, ErrPrecondition (the row is outdated), and those of Catalogs and state.RemoveStorage.
func (f Fences) RemoveIfEmpty(ctx context.Context, row *wire.PersistentInstance) (index uint64, err error) {
	fence := bodies.Fence(1 + rand.Int64N(math.MaxInt64))
	err = f.Catalogs(ctx, row.ID, func(c bodies.Catalog) error {
		err := c.FenceIfEmpty(ctx, fence)
		if errors.Is(err, wire.ErrConflict) {
			return ErrNotEmpty
		}
		return err
	})
	if err != nil {
		return 0, err
	}

	res, err := f.Propose(ctx, "", state.RemoveStorage{ID: row.ID, IfUnchanged: row.ModifyIndex})
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), liftTimeout)
		defer cancel()
		f.lift(ctx, row.ID, fence) // after a failure, the sweep does it
	}
	return res.Index, err
}

// LiftLeftover lifts the fence that an interrupted removal has left. A removal that is still in progress
// then fails with ErrPrecondition.
func (f Fences) LiftLeftover(ctx context.Context, id wire.FrameDBID) error {
	var fence bodies.Fence
	err := f.Catalogs(ctx, id, func(c bodies.Catalog) (err error) {
		fence, err = c.StandingFence(ctx)
		return err
	})
	if err != nil || fence == 0 {
		return err
	}
	return f.lift(ctx, id, fence)
}

// lift first makes sure that Raft refuses the fence's removal, which may still be on its way. If that removal
// has been applied, the fence stays.
func (f Fences) lift(ctx context.Context, id wire.FrameDBID, fence bodies.Fence) error {
	_, err := f.Propose(ctx, "", state.KeepStorage{ID: id})
	if errors.Is(err, wire.ErrConflict) || errors.Is(err, wire.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}

	return f.Catalogs(ctx, id, func(c bodies.Catalog) error { return c.LiftFence(ctx, fence) })
}
