package groups

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// catchUp asks the leader for recent changes if a new consumer might otherwise be refused or
// miss a source: another agent may have mapped it, or enabled its groups, a moment ago. The
// same goes for the settings of its group. A consumer that resumes never waits.
func (h *Hub) catchUp(ctx context.Context, in *wire.Consume) {
	if in.Resumed {
		return
	}
	v := h.cfg.View()
	isUncertain := func(name string) bool {
		return wire.IsPattern(name) || !slices.ContainsFunc(v.MappingsOf(wire.SourceID(name)), func(m *wire.Mapping) bool {
			return (in.NodeTag == "" || m.NodeTag == in.NodeTag) && wire.HasGroups(m.Metadata)
		})
	}
	mayBeRevised := !groupOf(in).Anonymous()
	if mayBeRevised || slices.ContainsFunc(in.Sources, isUncertain) {
		h.leader.Wait(ctx)
	}
}
