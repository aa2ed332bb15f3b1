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
	ctx, cancel := context.WithTimeout(c.Request.Context(), cameraStatusTimeout)
	defer cancel()
	var theirs wire.IngestStatus
	if err := s.forward(c.Request.WithContext(ctx), node, http.MethodGet, "/v1/ingest?local&source="+url.QueryEscape(string(source)), nil, &theirs); err != nil {
		status := wire.CameraStatus{URL: row.Camera.URL, Node: node, State: wire.CameraDown, Cause: "its agent does not answer"}
		return []wire.IngestInput{{Source: source, Camera: &status, Trouble: err.Error()}}
	}
	return slices.DeleteFunc(theirs.Inputs, func(in wire.IngestInput) bool { return in.Camera == nil })
}
