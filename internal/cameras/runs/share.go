package runs

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// writerShare returns how many bytes the writer may have stored on a cluster, or 0 for no limit. Redis
// counts a stage's copy only once it exists, and the writer cannot take back what it has stored by then.
func writerShare(v *state.View, origin wire.SourceID, cluster wire.ClusterName, report groupstore.RunReport) int64 {
	if report.Share <= 0 {
		return 0
	}

	stages := slices.DeleteFunc(stagesOn(v, origin, cluster), func(stage groupstore.RunStage) bool {
		_, isAwaited := report.Groups[stage.Stage]
		return !isAwaited
	})
	return max(1, report.Share/mostCopies(v, origin, stages, report.Groups))
}

// mostCopies returns how often the awaited groups can hold the pixels of one frame, on a source and behind it.
// The last group to finish a frame hands its pixels on without a copy.
func mostCopies(
	v *state.View, source wire.SourceID, stages []groupstore.RunStage, awaited map[wire.GroupName]groupstore.RunGroup,
) (copies int64) {
	forwards := map[wire.GroupName]bool{}
	for _, stage := range stages {
		if stage.Parent == source {
			forwards[stage.Stage] = true
			copies += mostCopies(v, stage.Source, stages, awaited)
		}
	}
	if copies == 0 {
		return 1
	}

	// The groups that only read share one more.
	for name := range awaited {
		if g, recorded := v.Group(name); recorded && !forwards[name] && len(g.Copies(v.GroupedMappings(source))) > 0 {
			return copies + 1
		}
	}
	return copies
}
