package state

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// A recording names a persistent instance, or a set of buckets. Only rows of data format 6 belong to
// a set, so for all others these rules are those of the earlier formats.

// checkRecordTarget refuses a name that a recording cannot be stored under.
func (t *tx) checkRecordTarget(name wire.FrameDBID) error {
	members := t.BucketsOf(name)
	if _, isInstance := t.Persistent(name); isInstance || len(members) == 0 {
		_, err := t.openStorage(name)
		return err
	}

	if !slices.ContainsFunc(members, isOpen) {
		return wire.Errorf(wire.CodeConflict, "all buckets of the set %q are being removed", name)
	}
	return nil
}

// namesLostWith returns the names that no recording could use after an instance was removed.
func (t *tx) namesLostWith(p *wire.PersistentInstance) []wire.FrameDBID {
	names := []wire.FrameDBID{p.ID}
	if p.Bodies == nil || p.Bodies.Set == "" {
		return names
	}

	set := p.Bodies.Set
	_, isInstance := t.Persistent(set)
	hasOthers := slices.ContainsFunc(t.BucketsOf(set), func(other *wire.PersistentInstance) bool { return other.ID != p.ID && isOpen(other) })
	if isInstance || hasOthers {
		return names
	}
	return append(names, set)
}

// hasBuckets reports whether the rules of data format 6 are in force. Its level follows that of format 5.
func (t *tx) hasBuckets() bool { return t.FeatureLevel() > FleetLevel }

// moveOrStop is the remedy for a recording that keeps an instance from being removed.
func moveOrStop(argument string) string {
	return "first run framedb recording start " + argument + " --to NEW, which also stores what waits on the nodes, or framedb recording stop " + argument
}

func isOpen(p *wire.PersistentInstance) bool { return p.Status.Phase != wire.PhaseRemoving }
