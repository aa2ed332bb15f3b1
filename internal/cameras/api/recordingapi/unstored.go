package recordingapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// Unstored lists the segments that wait on the disks of the nodes.
func (s *Service) Unstored(c *gin.Context) (web.Reply, error) {
	query, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}

	return web.OK(s.cfg.Control.GatherUnstored(query, func(node wire.NodeName) ([]wire.WaitingSegments, error) {
		return s.cfg.Control.UnstoredOn(c.Request, node)
	}))
}

// DiscardUnstored deletes the waiting segments of a recording that has been stopped.
func (s *Service) DiscardUnstored(c *gin.Context) (web.Reply, error) {
	query, err := web.QueryOf(c)
	of := wire.RecordingOf{Source: wire.SourceID(query.Get("source")), Stage: wire.GroupName(query.Get("stage"))}
	if err := web.FirstError(err, web.CheckOptional("source", of.Source), web.CheckOptional("stage", of.Stage)); err != nil {
		return web.Reply{}, err
	}
	if (of.Source == "") == (of.Stage == "") {
		return web.Reply{}, wire.InField("source", wire.Errorf(wire.CodeInvalidArgument, "give either source or stage"))
	}

	// The agent that forwards has checked this, and may know of the stop before this one.
	_, hasResults := s.cfg.Store.View().RecordedStage(of.Stage)
	if !query.Has("local") && (hasResults || s.recordsPictures(of.Source)) {
		return web.Reply{}, wire.Errorf(wire.CodeConflict, "the recording goes on: first run framedb recording stop %s", recorded.Argument(of))
	}

	return web.OK(s.cfg.Control.GatherUnstored(query, func(node wire.NodeName) ([]wire.WaitingSegments, error) {
		return s.cfg.Control.DiscardUnstoredOn(c.Request, node, of)
	}))
}
