package control

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

// cameraStatusTimeout limits the question to the agent that runs a camera.
const cameraStatusTimeout = 3 * time.Second

// IngestStatusOf asks another agent about one source, or about all if source is empty.
func (s *Service) IngestStatusOf(caller *http.Request, node wire.NodeName, source wire.SourceID) (status wire.IngestStatus, err error) {
	ctx, cancel := context.WithTimeout(caller.Context(), cameraStatusTimeout)
	defer cancel()

	err = s.forward(caller.WithContext(ctx), node, http.MethodGet, "/v1/ingest?local&source="+url.QueryEscape(string(source)), nil, &status)
	return status, err
}

// RemoteCamera returns the status of a source's camera if another agent runs it.
func (s *Service) RemoteCamera(c *gin.Context, source wire.SourceID) []wire.IngestInput {
	v := s.cfg.Store.View()
	row, found := v.Ingestion(source)
	if local, _ := isLocal(c); local || !found {
		return nil
	}
	node := v.CameraNode(row)
	if node == "" || node == s.cfg.Node {
		return nil
	}
	theirs, err := s.IngestStatusOf(c.Request, node, source)
	if err != nil {
		status := wire.CameraStatus{URL: row.Camera.URL, Node: node, State: wire.CameraDown, Cause: wire.CauseNoAgent}
		return []wire.IngestInput{{Source: source, Camera: &status, Trouble: err.Error()}}
	}
	return slices.DeleteFunc(theirs.Inputs, func(in wire.IngestInput) bool { return in.Camera == nil })
}
