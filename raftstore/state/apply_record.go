package state

import (
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// A recording names a persistent instance, or a set of buckets. Only rows of data format 6 belong to
// a set, so for all others these rules are those of the earlier formats.

// recordingsFolder has the segments of all recordings. A link may use it in a bucket into which nothing is recorded.
const recordingsFolder = "recordings/"

// checkRecordTarget refuses a name that a recording cannot be stored under.
func (t *tx) checkRecordTarget(name wire.FrameDBID) error {
	if err := t.checkRecordingsNotLinked(name); err != nil {
		return err
	}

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

func (v *View) checkRecordingsNotLinked(name wire.FrameDBID) error {
	buckets, _ := v.bucketsNamed(name)
	for _, p := range buckets {
		for _, link := range p.Links {
			if strings.HasPrefix(link.Folder, recordingsFolder) {
				return wire.Errorf(wire.CodeConflict, "recordings are stored in %s, but %q is a link: give another bucket, or first unlink it",
					recordingsFolder, string(p.ID)+"/"+link.Folder)
			}
		}
	}
	return nil
}

// checkNotRecorded refuses to link a folder that a recording needs.
func (v *View) checkNotRecorded(p *wire.PersistentInstance, folder string) error {
	if !strings.HasPrefix(folder, recordingsFolder) {
		return nil
	}

	isTarget := func(name wire.FrameDBID) bool { return name == p.ID || name == p.Bodies.Set }
	hasSource := slices.ContainsFunc(v.Ingestions(), func(in *wire.Ingestion) bool { return in.Record != nil && isTarget(in.Record.Instance) })
	hasStage := slices.ContainsFunc(v.RecordedStages(), func(r *wire.RecordedStage) bool { return isTarget(r.Instance) })
	if hasSource || hasStage {
		return wire.InField("folder", wire.Errorf(wire.CodeConflict, "bucket %s stores recordings in %s: give another folder", p.ID, recordingsFolder))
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
