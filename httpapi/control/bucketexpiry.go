package control

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// CurrentInstance returns a persistent instance with all changes that were acknowledged before the call.
// It returns nil for any other name.
//
// Errors: ErrNoLeader, ErrTimeout.
func (s *Service) CurrentInstance(ctx context.Context, id wire.FrameDBID) (*wire.PersistentInstance, error) {
	if err := s.leader.Try(ctx); err != nil {
		return nil, err
	}

	row, _ := s.cfg.Store.View().Persistent(id)
	return row, nil
}

// ChangeExpiry sets and removes rules of a bucket that is not a member of a set.
func (s *Service) ChangeExpiry(ctx context.Context, bucket *wire.PersistentInstance, changes wire.ExpiryRules) error {
	if err := checkHasOwnRules(bucket); err != nil {
		return err
	}

	update := wire.UpdateStorage{Bodies: &wire.UpdateBodies{Expire: changes}}
	res, err := s.commit(ctx, "", state.UpdateStorage{ID: bucket.ID, UpdateStorage: update})
	if err != nil {
		return bucketError(err)
	}

	s.catchUp(ctx, res.Index)
	return nil
}

// checkHasOwnRules keeps a rule for one member from deleting the objects of the others.
func checkHasOwnRules(bucket *wire.PersistentInstance) error {
	if bucket.Bodies.Set == "" {
		return nil
	}

	return wire.InField("expire", wire.Errorf(wire.CodeInvalidArgument,
		"%s shares its rules with the other buckets of its set: run framedb bucket update %s --expire FOLDER/=AGE", bucket.ID, bucket.Bodies.Set))
}

// adoptedRules returns those of a folder's rules that this deployment has too. A copy of a folder may
// name a rule that was removed since. former may be nil.
func adoptedRules(described wire.ExpiryRules, former *wire.PersistentInstance) (kept wire.ExpiryRules) {
	for _, rule := range described {
		if former != nil && slices.Contains(former.ExpiryRules(), rule) {
			kept = append(kept, rule)
		}
	}
	return kept
}

func missingRules(described, present wire.ExpiryRules) (missing wire.ExpiryRules) {
	for _, rule := range described {
		if !slices.Contains(present, rule) {
			missing = append(missing, rule)
		}
	}
	return missing
}
