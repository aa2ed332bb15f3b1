package placement

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/video"
	"github.com/framedb/framedb/raftstore/state"
)

// Host is an agent's side of the Mover: it reports on the node's cameras, stops those that move,
// and tries those of other nodes. It is safe for concurrent use.
type Host struct {
	View   func() *state.View
	Ingest func() wire.IngestStatus
	// DiskFull reports whether the node lacks the space to store changes or to record.
	DiskFull func() bool
	Holds    *Holds
	Trials   *Trials
	// Mover is that of this agent. Others ask for its verdict while the agent leads.
	Mover *Mover

	mu       sync.Mutex
	streamed map[wire.SourceID]time.Time // guarded by mu: when each camera was last reported as streaming
}

// Handler returns a raftstore.Handler that passes the requests of other packages to next.
func (h *Host) Handler(next func(context.Context, []byte) ([]byte, error)) func(context.Context, []byte) ([]byte, error) {
	return func(ctx context.Context, text []byte) ([]byte, error) {
		body, isOurs := bytes.CutPrefix(text, []byte(callPrefix))
		if !isOurs {
			return next(ctx, text)
		}

		var req request
		if err := json.Unmarshal(body, &req); err != nil {
			return nil, wire.Errorf(wire.CodeInvalidArgument, "the request about placement is not valid: %v", err)
		}

		switch {
		case req.Stop != nil:
			return []byte("{}"), h.Holds.stop(ctx, *req.Stop)
		case req.Verdict:
			return json.Marshal(h.Mover.verdict.Load())
		}
		return json.Marshal(h.report(req.Try))
	}
}

func (h *Host) report(try []wire.SourceID) report {
	v := h.View()
	held := h.Holds.prune(v)
	status := h.Ingest()

	type laneKey struct {
		source wire.SourceID
		target string
	}
	lanes := map[laneKey]wire.IngestLane{}
	for _, lane := range status.Lanes {
		lanes[laneKey{lane.Source, lane.Target}] = lane
	}

	r := report{Index: v.Index(), DiskFull: h.DiskFull(), Cameras: map[wire.SourceID]reading{}, Sees: h.Trials.follow(try, time.Now())}
	for _, in := range status.Inputs {
		row, found := v.Ingestion(in.Source)
		if in.Camera == nil || !found {
			continue
		}
		m, placed := placedMapping(v, row)
		if !placed {
			continue
		}

		lane := lanes[laneKey{in.Source, "tag:" + string(m.NodeTag)}]
		camera := reading{
			Streaming: in.Camera.State == wire.CameraStreaming, LoginRefused: in.Camera.Cause == video.CauseLogin,
			Held: held[in.Source], Trouble: cmp.Or(in.Camera.Cause, lane.Trouble, in.Trouble),
			Decoded: in.Camera.Frames, Damaged: in.Camera.DecodeErrors, Stored: lane.Frames + in.Camera.Skipped,
		}
		camera.TooSlow = strings.HasPrefix(camera.Trouble, video.CauseTooSlow)
		if row.Record != nil && row.Record.Only {
			camera.Stored = camera.Decoded // it has no frames for a cluster
		}
		r.Cameras[in.Source] = camera
	}

	r.Gave = h.gave(v, r.Cameras, time.Now())
	return r
}

// gave returns report.Gave. The node remembers this for the leader, because the drain of a leader
// moves its cameras and its office at once.
func (h *Host) gave(v *state.View, cameras map[wire.SourceID]reading, now time.Time) (gone []wire.SourceID) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.streamed == nil {
		h.streamed = map[wire.SourceID]time.Time{}
	}
	for source, camera := range cameras {
		if camera.Streaming {
			h.streamed[source] = now
		}
	}

	for source, at := range h.streamed {
		row, found := v.Ingestion(source)
		switch camera := cameras[source]; {
		case !found || now.Sub(at) > settledAfter:
			delete(h.streamed, source)
		case v.CameraNode(row) != h.Holds.Node:
			gone = append(gone, source)
		case !camera.Streaming && !camera.Held:
			delete(h.streamed, source)
		}
	}
	return gone
}

// placedMapping returns the mapping that decides where a camera runs, if FrameDB may move it.
func placedMapping(v *state.View, row *wire.Ingestion) (m *wire.Mapping, placed bool) {
	if !followsMapping(&row.IngestionSpec) {
		return nil, false
	}

	mappings := v.MappingsOf(row.Source)
	if len(mappings) == 0 || !mappings[0].Placed {
		return nil, false
	}
	return mappings[0], true
}
