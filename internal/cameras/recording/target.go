package recording

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// Targets returns the instances that a recording with this name may store its segments in: the instance
// of that name, or else the buckets of that set. It leaves out those that are being removed.
func Targets(all []*wire.PersistentInstance, name wire.FrameDBID) (targets []*wire.PersistentInstance) {
	isInstance := slices.ContainsFunc(all, func(p *wire.PersistentInstance) bool { return p.ID == name })
	for _, p := range all {
		isNamed := p.ID == name || (!isInstance && IsNameOf(p, name))
		if isNamed && p.Status.Phase != wire.PhaseRemoving {
			targets = append(targets, p)
		}
	}
	return targets
}

// IsNameOf reports whether name is that of an instance, or of its set.
func IsNameOf(p *wire.PersistentInstance, name wire.FrameDBID) bool {
	return name != "" && (p.ID == name || (p.Bodies != nil && p.Bodies.Set == name))
}
