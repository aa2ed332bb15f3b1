package control

import (
	"cmp"
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/raftstore/state"
)

// CreateDefaultBucket creates a bucket as CreateBuckets does for a request that has only a name.
// It does not wait until the bucket is ready.
func (s *Service) CreateDefaultBucket(ctx context.Context, name wire.FrameDBID) error {
	placed, err := s.placeBucket(s.cfg.Store.View(), wire.CreateBucket{Name: name})
	if err != nil {
		return err
	}
	cmd, err := s.planBucket(ctx, storageOf(&placed))
	if err != nil {
		return bucketError(err)
	}

	res, err := s.commit(ctx, "", cmd)
	if err != nil {
		return bucketError(err)
	}
	s.catchUp(ctx, res.Index)
	return nil
}

// AwaitFirstStart waits while id is a persistent instance that is still being created.
//
// Errors: ErrUnavailable after the timeout, and the error of ctx.
func (s *Service) AwaitFirstStart(ctx context.Context, id wire.FrameDBID, timeout time.Duration) error {
	p, cancel := s.newWaitContext(ctx, timeout)
	defer cancel()

	var starting *wire.PersistentInstance
	err := s.await(p, func(v *state.View) bool {
		starting = nil
		if row, found := v.Persistent(id); found && row.Status.Phase == wire.PhaseCreating {
			starting = row
		}
		return starting == nil
	})
	if err != nil || starting == nil {
		return err
	}

	return wire.Errorf(wire.CodeUnavailable, "bucket %s is created, but not ready yet (%s): retry, or see framedb bucket list",
		id, cmp.Or(starting.Status.Reason, "it is starting"))
}

// RemoveEmptyBucket waits until the name is free, or the timeout has passed; the removal then continues in
// the background.
//
// Errors: those of buckets.Fences.RemoveIfEmpty.
func (s *Service) RemoveEmptyBucket(ctx context.Context, catalogs bodies.Catalogs, bucket *wire.PersistentInstance, timeout time.Duration) error {
	if bucket.Status.Phase != wire.PhaseRemoving {
		index, err := buckets.Fences{Catalogs: catalogs, Propose: s.commit}.RemoveIfEmpty(ctx, bucket)
		if err != nil {
			return err
		}
		s.catchUp(ctx, index)
	}

	p, cancel := s.newWaitContext(ctx, timeout)
	defer cancel()

	return s.await(p, func(v *state.View) bool {
		row, found := v.Persistent(bucket.ID)
		return !found || row.Status.Phase != wire.PhaseRemoving
	})
}
