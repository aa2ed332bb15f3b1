package control

import (
	"slices"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// CheckIngestTarget refuses the name of a set of buckets, which only a recording takes.
// The store would call it unknown.
func CheckIngestTarget(v *state.View, target wire.FrameDBID) error {
	if err := RefuseSet(v, target); err != nil {
		return wire.InField("target", wire.Errorf(wire.CodeInvalidArgument, "%s", wire.AsError(err).Message))
	}
	return nil
}

// CheckRecordedGroups refuses a new recording of frames that its group would never get. A source that
// is not mapped yet may still get groups, and a camera may send video.
func CheckRecordedGroups(v *state.View, source wire.SourceID, spec *wire.IngestionSpec) error {
	stored, found := v.Ingestion(source)
	wasRecorded := found && stored.Record != nil
	if spec.Record == nil || spec.Camera != nil || wasRecorded {
		return nil
	}

	mappings := v.MappingsOf(source)
	if len(mappings) == 0 || slices.ContainsFunc(mappings, func(m *wire.Mapping) bool { return wire.HasGroups(m.Metadata) }) {
		return nil
	}
	return wire.Errorf(wire.CodeConflict, "source %q has no consumer groups, which a recording needs: framedb source metadata %[1]s --node-tag %s --groups",
		source, mappings[0].NodeTag)
}

// CheckMaySetCamera refuses a caller whom nobody vouches for.
func CheckMaySetCamera(c *gin.Context) error {
	if web.CallerOf(c).IsVouchedFor(c.Request) {
		return nil
	}
	return wire.InField("camera", wire.Errorf(wire.CodeForbidden,
		"a camera makes agents open connections: set it on an agent's own machine, or use an admin's token from framedb token create"))
}
