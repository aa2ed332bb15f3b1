package recordingapi

import (
	"cmp"
	"errors"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// ListStages lists the stages whose results are recorded.
func (s *Service) ListStages(*gin.Context) (web.Reply, error) {
	return web.OK(append([]*wire.RecordedStage{}, s.cfg.Store.View().RecordedStages()...))
}

// StartStage starts or changes the recording of a stage's results.
func (s *Service) StartStage(c *gin.Context, in *wire.RecordedStage) (web.Reply, error) {
	if err := in.Validate(); err != nil {
		return web.Reply{}, err
	}

	if old, found := s.cfg.Store.View().RecordedStage(in.Stage); found {
		in.Keep = cmp.Or(in.Keep, old.Keep)
	}
	in.Keep = cmp.Or(in.Keep, wire.DefaultResultsKeep)

	row, _, err := control.Propose[wire.RecordedStage](s.cfg.Control, c, state.PutRecordedStage{RecordedStage: *in})
	if errors.Is(err, wire.ErrNotFound) {
		err = wire.InField("instance", control.UnknownBucket(in.Instance))
	}
	return web.Reply{Body: row}, err
}

// StopStage stops the recording of a stage's results. What is stored stays.
func (s *Service) StopStage(c *gin.Context) (web.Reply, error) {
	stage, err := web.PathName[wire.GroupName](c, "stage")
	if err != nil {
		return web.Reply{}, err
	}

	row, _, err := control.Propose[wire.RecordedStage](s.cfg.Control, c, state.DeleteRecordedStage{Stage: stage})
	return web.Reply{Body: row}, err
}
