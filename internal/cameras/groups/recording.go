package groups

import (
	"context"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/records"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/raftstore/state"
)

// prepareRecording creates the group of a recording that a command has made possible, so that
// the caller's next frames wait for the recorder.
func (h *Hub) prepareRecording(ctx context.Context, cmd state.Command, index uint64) {
	var source wire.SourceID
	switch c := cmd.(type) {
	case state.PutIngestion:
		source = c.Source
	case state.CreateMapping:
		source = c.Source
	case state.UpdateMetadata:
		source = c.Source
	default:
		return
	}
	ctx, cancel := context.WithTimeout(ctx, h.clusterTimeout)
	defer cancel()
	if records.AwaitIndex(ctx, h.cfg.Store, index) != nil {
		return
	}
	if lacksRecordingGroup(h.cfg.View(), source) {
		h.createRecordingGroup(ctx, source)
	}
}

// prepareRecording creates the group of a recording before a stage first forwards to its source.
// A stage's source is mapped without a request to the API, so Hub.prepareRecording never sees it.
func (c *Consumer) prepareRecording(ctx context.Context, v *state.View, target *wire.Mapping) {
	if !lacksRecordingGroup(v, target.Source) || c.prepared[target.Source] == target.CreateIndex {
		return
	}
	c.prepared[target.Source] = target.CreateIndex
	ctx, cancel := context.WithTimeout(ctx, c.hub.clusterTimeout)
	defer cancel()
	c.hub.createRecordingGroup(ctx, target.Source)
}

// lacksRecordingGroup reports whether a source is recorded by a group that no cluster has reported yet.
func lacksRecordingGroup(v *state.View, source wire.SourceID) bool {
	if row, found := v.Ingestion(source); !found || !recorded.ByGroup(&row.IngestionSpec) {
		return false
	}
	g, found := v.Group(recorded.Group(source))
	return !found || len(g.Clusters) == 0
}

func (h *Hub) createRecordingGroup(ctx context.Context, source wire.SourceID) {
	// The recorder meets the same error, and reports it.
	if c, _, err := h.Open(ctx, recording.Consume(source)); err == nil {
		c.Close(false)
	}
}

// openForProgram is Open for all consumers but the recorder. It refuses the group of a recording with
// ErrConflict, because the frames that a program took there would be missing without a trace.
func (h *Hub) openForProgram(ctx context.Context, in wire.Consume) (*Consumer, wire.Consuming, error) {
	records := func(row *wire.Ingestion) bool {
		return recorded.ByGroup(&row.IngestionSpec) && recorded.Group(row.Source) == in.Group
	}
	if strings.HasPrefix(string(groupOf(&in)), recorded.GroupPrefix) && slices.ContainsFunc(h.cfg.View().Ingestions(), records) {
		return nil, wire.Consuming{}, wire.InField("group", wire.Errorf(wire.CodeConflict, "%s is the group of a recording: choose another name", in.Group))
	}
	return h.Open(ctx, in)
}
