package recorded

import (
	"slices"
	"strings"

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

// Of returns the recording that a source's pictures or results belong to.
func Of(source wire.SourceID, results bool) wire.RecordingOf {
	if !results {
		return wire.RecordingOf{Source: source}
	}

	stage, _, _ := strings.Cut(string(source), ".")
	return wire.RecordingOf{Stage: wire.GroupName(stage)}
}

// Argument returns how the commands recording start and recording stop name a recording.
func Argument(of wire.RecordingOf) string {
	if of.Stage != "" {
		return "--stage " + string(of.Stage)
	}
	return string(of.Source)
}
