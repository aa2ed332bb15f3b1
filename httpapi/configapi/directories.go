package configapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// FindDirectory returns the bucket of the directory ?path=.
func (s *Service) FindDirectory(c *gin.Context) (web.Reply, error) {
	query, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}

	if err := s.cfg.Control.CheckFiles(query.Get("files")); err != nil {
		return web.Reply{}, err
	}

	found, err := s.cfg.Control.FindDirectory(c, query.Get("path"), query.Get("file_id"))
	found.Files = query.Get("files")
	return web.Reply{Body: found}, err
}

// LinkDirectory gives a directory its bucket, unless it has one.
func (s *Service) LinkDirectory(c *gin.Context, in *wire.LinkDirectory) (web.Reply, error) {
	if err := s.cfg.Control.CheckFiles(in.Files); err != nil {
		return web.Reply{}, err
	}

	linked, err := s.cfg.Control.LinkDirectory(c, *in)
	linked.Files = in.Files
	return web.Reply{Body: linked}, err
}
