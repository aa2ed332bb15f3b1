// Package directoryapi serves the routes that give a directory, or a prefix in S3, the bucket of its jobs.
package directoryapi

import (
	"github.com/gin-gonic/gin"
	"golang.org/x/sync/semaphore"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/raftstore/state"
)

// Config configures a Service. Fields that httpapi.Config has too are described there.
type Config struct {
	Node       wire.NodeName
	View       func() *state.View
	Control    *control.Service
	Buckets    *buckets.Service // nil where there are no buckets
	IsPersonal bool
}

// Service has the handlers, which the table of routes in package httpapi names.
type Service struct {
	cfg Config
	// linking is held while a directory gets its bucket.
	linking *semaphore.Weighted
}

// New returns a Service; it starts nothing.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, linking: semaphore.NewWeighted(1)}
}

// FindDirectory returns the bucket of the directory ?path=.
func (s *Service) FindDirectory(c *gin.Context) (web.Reply, error) {
	query, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}

	if err := checkFiles(query.Get("files")); err != nil {
		return web.Reply{}, err
	}

	found, err := s.findDirectory(c, query.Get("path"), query.Get("file_id"))
	found.Files = query.Get("files")
	return web.Reply{Body: found}, err
}

// LinkDirectory gives a directory its bucket, unless it has one.
func (s *Service) LinkDirectory(c *gin.Context, in *wire.LinkDirectory) (web.Reply, error) {
	if err := checkFiles(in.Files); err != nil {
		return web.Reply{}, err
	}

	linked, err := s.linkDirectory(c, *in)
	linked.Files = in.Files
	return web.Reply{Body: linked}, err
}
