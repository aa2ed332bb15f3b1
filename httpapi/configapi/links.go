package configapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// CreateLink links a folder. The first scan runs in the background.
func (s *Service) CreateLink(c *gin.Context, in *wire.LinkSpec) (web.Reply, error) {
	name, err := web.PathName[wire.FrameDBID](c, "name")
	if err != nil {
		return web.Reply{}, err
	}

	created, err := s.cfg.Control.CreateLink(c, name, *in)
	if err != nil {
		return web.Reply{}, err
	}
	return web.Created(created)
}

// RemoveLink removes the link of ?folder=.
func (s *Service) RemoveLink(c *gin.Context) (web.Reply, error) {
	name, err := web.PathName[wire.FrameDBID](c, "name")
	if err != nil {
		return web.Reply{}, err
	}
	query, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}

	removed, err := s.cfg.Control.RemoveLink(c, name, query.Get("folder"))
	return web.Reply{Body: removed}, err
}

// CheckOrigin answers with an empty object if this agent could read the origin of a link. With
// ?fingerprint, it answers with the directory's fingerprint.
func (s *Service) CheckOrigin(c *gin.Context, in *wire.LinkSpec) (web.Reply, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	wantsFingerprint, err := web.ParseFlag(q, "fingerprint")
	if err != nil {
		return web.Reply{}, err
	}

	if wantsFingerprint {
		fingerprint, err := s.cfg.Control.FingerprintOrigin(c, *in)
		return web.Reply{Body: fingerprint}, err
	}
	return web.Reply{Body: struct{}{}}, s.cfg.Control.CheckOrigin(c, *in)
}
