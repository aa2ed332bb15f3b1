package cameraapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// CameraSecrets is the body of a comparison.
type CameraSecrets struct {
	URL   string `json:"url"`
	Login string `json:"login"`
	// Record says that they are those of the recording's own stream.
	Record bool `json:"record"`
}

// CompareCamera tells whether the stored camera has these secrets. It confirms guesses, so it
// answers only callers who may set a camera.
func (s *Service) CompareCamera(c *gin.Context, in *CameraSecrets) (web.Reply, error) {
	source, err := web.PathName[wire.SourceID](c, "source")
	if err != nil {
		return web.Reply{}, err
	}
	address, err := (&wire.IngestCamera{URL: in.URL, Login: in.Login}).Address()
	if err != nil {
		return web.Reply{}, err
	}
	if !web.CallerOf(c).IsVouchedFor(c.Request) {
		return web.Reply{}, wire.Errorf(wire.CodeForbidden, "compare a camera's secrets on an agent's own machine, or use an admin's token from framedb token create")
	}

	stored, _ := s.cfg.Store.View().Camera(source)
	if in.Record {
		stored, _ = s.cfg.Store.View().RecordAddress(source)
	}
	return web.OK(map[string]bool{"same": address == stored})
}
