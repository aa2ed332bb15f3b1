package state

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// The members of a set always have the same expiry rules. Apply keeps that true, so neither a request
// that fails halfway nor an agent with an old view can leave a removed rule in one of them.

// checkExpiryChanges also checks the removals, which leave no trace in the resulting spec.
func checkExpiryChanges(u *wire.UpdateBodies) error {
	if u == nil {
		return nil
	}
	if err := u.Expire.Validate(); err != nil {
		return wire.InField("bodies.expire", err)
	}
	return nil
}

// otherMembers returns the buckets that share a set with this one, and are not being removed.
func (t *tx) otherMembers(id wire.FrameDBID, spec *wire.StorageSpec) []*wire.PersistentInstance {
	if spec.Bodies == nil {
		return nil
	}

	return slices.DeleteFunc(t.BucketsOf(spec.Bodies.Set), func(p *wire.PersistentInstance) bool {
		return p.ID == id || p.Status.Phase == wire.PhaseRemoving
	})
}

// withRulesOfSet returns the spec of a bucket that joins its set.
func (t *tx) withRulesOfSet(id wire.FrameDBID, spec wire.StorageSpec) wire.StorageSpec {
	if others := t.otherMembers(id, &spec); len(others) > 0 {
		return withRules(spec, others[0].Bodies.Expire)
	}
	return spec
}

// shareRules gives a bucket's rules to the other members of its set.
func (t *tx) shareRules(changed *wire.PersistentInstance) {
	for _, other := range t.otherMembers(changed.ID, &changed.StorageSpec) {
		if slices.Equal(other.Bodies.Expire, changed.Bodies.Expire) {
			continue
		}

		row := *other
		row.StorageSpec = withRules(other.StorageSpec, changed.Bodies.Expire)
		row.Generation++
		t.putStorage(&row)
	}
}

func withRules(spec wire.StorageSpec, rules wire.ExpiryRules) wire.StorageSpec {
	bodies := *spec.Bodies
	bodies.Expire = rules
	spec.Bodies = &bodies
	return spec
}
