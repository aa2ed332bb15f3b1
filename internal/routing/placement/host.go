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
	"github.com/framedb/framedb/raftstore/state"
)

// Host is an agent's side of the Mover: it reports on the node's cameras, stops those that move,
// and tries those of other nodes. It is safe for concurrent use.
type Host struct {
	View   func() *state.View
	Ingest func() wire.IngestStatus
	// DiskFull reports whether the node lacks the space to store changes or to record.
	DiskFull func() bool
	Disk     *Disk
	Holds    *Holds
	Trials   *Trials
	// APIAnswers probes the address of a node's API, even if a dead node has the same one.
	APIAnswers func(context.Context, *wire.Node) bool
	// RedisAnswers probes a member of a cluster, and SentinelAnswers the Sentinel beside it.
	RedisAnswers, SentinelAnswers func(context.Context, *wire.Instance) bool
	// Mover is that of this agent. Others ask for its verdict while the agent leads.
	Mover *Mover

	mu       sync.Mutex
	streamed map[wire.SourceID]time.Time // guarded by mu: when each camera was last reported as streaming
	latest   *survey                     // guarded by mu
}

// survey has the parts of a report that may wait for the disk. They are set when done is closed.
type survey struct {
	done     chan struct{}
	ingest   wire.IngestStatus
	diskFull bool
	panicked any
}

// surveyPatience is how long a report waits for its survey while the disk hangs.
const surveyPatience = roundInterval / 4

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
			return []byte("{}"), h.Holds.stop(ctx, *req.Stop, h.Disk.hangs())
		case req.Verdict:
			return json.Marshal(h.Mover.verdict.Load())
		case req.Check != nil:
			return json.Marshal(inParallel(req.Check, func(p port) bool { return h.reaches(ctx, p) }))
		}

		r, err := h.report(ctx, req.Try)
		if err != nil {
			return nil, err
		}
		return json.Marshal(r)
	}
}

// survey starts a survey, unless one is still under way.
func (h *Host) survey() *survey {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.latest != nil {
		return h.latest
	}

	s := &survey{done: make(chan struct{})}
	h.latest = s
	go func() { // nobody can wait for it
		defer func() {
			s.panicked = recover()

			h.mu.Lock()
			defer h.mu.Unlock()
			h.latest = nil
			close(s.done)
		}()

		s.ingest, s.diskFull = h.Ingest(), h.DiskFull()
	}()
	return s
}

func (h *Host) report(ctx context.Context, try []wire.SourceID) (report, error) {
	// A single node has nowhere to send a camera, and spares its disk the writes.
	r := report{DiskHangs: len(h.View().Nodes()) > 1 && h.Disk.hangs()}

	var overdue <-chan time.Time
	if r.DiskHangs {
		overdue = time.After(surveyPatience)
	}

	var status wire.IngestStatus
	s := h.survey()
	select {
	case <-s.done:
		if s.panicked != nil {
			panic(s.panicked) // the caller's actor or connection recovers from it
		}
		status, r.DiskFull = s.ingest, s.diskFull
	case <-overdue:
		status = h.stalledStatus()
	case <-ctx.Done():
		return report{}, wire.Errorf(wire.CodeTimeout, "the report of node %s is not ready yet", h.Holds.Node)
	}

	v := h.View()
	r.Index, r.Cameras, r.Sees = v.Index(), readings(v, status, h.Holds.prune(v)), h.Trials.follow(try, time.Now())
	r.Gave = h.gave(v, r.Cameras, time.Now())
	return r, nil
}

// stalledStatus stands in for a status that waits for the disk. No camera is known to deliver then.
func (h *Host) stalledStatus() (status wire.IngestStatus) {
	v := h.View()
	for _, row := range v.Ingestions() {
		if v.CameraNode(row) == h.Holds.Node {
			camera := &wire.CameraStatus{State: wire.CameraDown, Cause: "the disk hangs"}
			status.Inputs = append(status.Inputs, wire.IngestInput{Source: row.Source, Camera: camera})
		}
	}
	return status
}

// readings returns report.Cameras.
func readings(v *state.View, status wire.IngestStatus, held map[wire.SourceID]bool) map[wire.SourceID]reading {
	type laneKey struct {
		source wire.SourceID
		target string
	}
	lanes := map[laneKey]wire.IngestLane{}
	for _, lane := range status.Lanes {
		lanes[laneKey{lane.Source, lane.Target}] = lane
	}

	cameras := map[wire.SourceID]reading{}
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
			Streaming: in.Camera.State == wire.CameraStreaming, LoginRefused: in.Camera.Cause == wire.CauseLogin,
			Held: held[in.Source], Trouble: cmp.Or(in.Camera.Cause, lane.Trouble, in.Trouble),
			Decoded: in.Camera.Frames, Damaged: in.Camera.DecodeErrors, Stored: lane.Frames + in.Camera.Skipped,
		}
		camera.TooSlow = strings.HasPrefix(camera.Trouble, wire.CauseTooSlow)
		if row.Record != nil && row.Record.Only {
			camera.Stored = camera.Decoded // it has no frames for a cluster
		}
		cameras[in.Source] = camera
	}
	return cameras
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
