package cameraapi

import (
	"cmp"
	"time"

	"github.com/gin-gonic/gin"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// parallelAgents is how many agents a list of cameras asks at once.
	parallelAgents = 64
	// pollInterval is how often a request that waits for a picture asks the camera's agent.
	pollInterval = 100 * time.Millisecond
	// rateTime is how long it then lets the agent measure the rate.
	rateTime = time.Second
	// maxFailures is the number of failed connections that end the wait. A camera may refuse the
	// first ones while it still serves the previous connection.
	maxFailures = 3
)

// agentReport is what an agent says of its cameras and of its memory for them.
type agentReport struct {
	cameras                 map[wire.SourceID]wire.IngestInput
	memoryLimit, localLimit int64
	err                     error
}

// askAgent asks a node about one camera, or about all if source is empty.
func (s *Service) askAgent(c *gin.Context, node wire.NodeName, source wire.SourceID) (report agentReport) {
	var status wire.IngestStatus
	switch node {
	case "": // the camera's cluster has no owner yet
	case s.cfg.Node:
		status = s.cfg.IngestStatus(source)
	default:
		status, report.err = s.cfg.Control.IngestStatusOf(c.Request, node, source)
	}

	report.memoryLimit, report.localLimit = status.MemoryLimit, status.LocalLimit
	report.cameras = map[wire.SourceID]wire.IngestInput{}
	for _, in := range status.Inputs {
		// After a change, the previous connection is listed too until it has ended.
		other, twice := report.cameras[in.Source]
		if in.Camera != nil && (!twice || in.Camera.ModifyIndex > other.Camera.ModifyIndex) {
			report.cameras[in.Source] = in
		}
	}
	return report
}

// describeCamera joins a camera's settings with the report of its agent.
func describeCamera(v *state.View, row *wire.Ingestion, report agentReport) wire.Camera {
	camera := wire.Camera{Ingestion: *row, Status: wire.CameraStatus{URL: row.Camera.URL, Node: v.CameraNode(row), State: wire.CameraConnecting}}
	if mappings := v.MappingsOf(row.Source); len(mappings) > 0 {
		camera.Cluster, camera.Local = mappings[0].Cluster, metadata.IsLocal(mappings[0].Metadata)
	}

	if in, found := report.cameras[row.Source]; found {
		camera.Status, camera.Trouble = *in.Camera, in.Trouble
		camera.Trouble = cmp.Or(camera.Trouble, recordTrouble(&camera))
	} else if report.err != nil {
		camera.Status.State, camera.Status.Cause = wire.CameraDown, wire.CauseNoAgent
		camera.Trouble = report.err.Error()
	}
	return camera
}

// ListCameras asks each node that has cameras once.
func (s *Service) ListCameras(c *gin.Context) (web.Reply, error) {
	v := s.cfg.Store.View()
	rows := v.Ingestions()

	var asking errgroup.Group
	asking.SetLimit(parallelAgents)
	reports := map[wire.NodeName]*agentReport{}
	for _, row := range rows {
		node := v.CameraNode(row)
		if reports[node] != nil {
			continue
		}

		report := new(agentReport)
		reports[node] = report
		asking.Go(func() error {
			*report = s.askAgent(c, node, "")
			return nil
		})
	}
	asking.Wait() // each report has its own error

	cameras := []wire.Camera{}
	for _, row := range rows {
		if row.Camera != nil {
			cameras = append(cameras, describeCamera(v, row, *reports[v.CameraNode(row)]))
		}
	}
	return web.OK(cameras)
}

// observe describes the camera. It ignores a connection that has earlier settings than row.
func (r *cameraChange) observe(row *wire.Ingestion) wire.Camera {
	v := r.cfg.Store.View()
	report := r.askAgent(r.c, v.CameraNode(row), r.source)
	if in, found := report.cameras[r.source]; found && in.Camera.ModifyIndex < row.ModifyIndex {
		delete(report.cameras, r.source)
	}
	return describeCamera(v, row, report)
}

// awaitPicture returns when the camera streams with the settings of row, when it has clearly
// failed, or when the request's wait is over.
func (r *cameraChange) awaitPicture(row *wire.Ingestion) wire.Camera {
	for {
		camera := r.observe(row)
		status := &camera.Status
		failed := status.State == wire.CameraDown && (status.Cause == wire.CauseLogin || status.Restarts >= maxFailures)
		if status.State == wire.CameraStreaming || failed || !retry.Sleep(r.waiting, pollInterval) {
			return camera
		}
	}
}

// withRate describes a camera that has just begun to stream again, once its rate is known.
func (r *cameraChange) withRate(camera wire.Camera) wire.Camera {
	if camera.Status.State != wire.CameraStreaming || !retry.Sleep(r.waiting, rateTime) {
		return camera
	}
	if later := r.observe(&camera.Ingestion); later.Status.State == wire.CameraStreaming {
		return later
	}
	return camera
}
