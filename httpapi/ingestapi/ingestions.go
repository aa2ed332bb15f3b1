package ingestapi

import (
	"math"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

func (s *Service) ListIngestions(*gin.Context) (control.ViewQuery, error) {
	return func(v *state.View) (any, error) { return web.RowsIn(v.Ingestions()), nil }, nil
}

func (s *Service) GetIngestion(c *gin.Context) (control.ViewQuery, error) {
	source, err := web.PathName[wire.SourceID](c, "source")
	if err == nil {
		s.cfg.Control.ViewWith(c.Request.Context(), func(v *state.View) bool { _, found := v.Ingestion(source); return found })
	}
	return func(v *state.View) (any, error) {
		row, found := v.Ingestion(source)
		if !found {
			return nil, wire.Errorf(wire.CodeNotFound, "source %q has no ingestion settings and uses the defaults", source)
		}
		return row, nil
	}, err
}

func (s *Service) PutIngestion(c *gin.Context, in *wire.IngestionSpec) (web.Reply, error) {
	source, err := web.PathName[wire.SourceID](c, "source")
	if err != nil {
		return web.Reply{}, err
	}
	if d := in.Directory; d != nil && d.Node.Validate() == nil {
		if _, known := s.cfg.Store.View().Node(d.Node); !known {
			return web.Reply{}, wire.InField("directory.node", wire.Errorf(wire.CodeNotFound, "node %q is unknown", d.Node))
		}
	}
	if err := control.CheckIngestTarget(s.cfg.Store.View(), in.Target); err != nil {
		return web.Reply{}, err
	}
	if err := s.checkVideo(c, in); err != nil {
		return web.Reply{}, err
	}
	if err := s.checkFormat(source, in.Directory); err != nil {
		return web.Reply{}, err
	}
	if err := s.checkAgainstStored(c, source, in); err != nil {
		return web.Reply{}, err
	}
	if err := placement.CheckRoom(s.cfg.Store.View(), source, in); err != nil {
		return web.Reply{}, err
	}
	expected, err := s.expectedIndex(c)
	if err != nil {
		return web.Reply{}, err
	}
	row, _, err := control.Propose[wire.Ingestion](s.cfg.Control, c, state.PutIngestion{Source: source, Spec: *in, ModifyIndex: expected})
	return web.Reply{Body: row}, err
}

// checkAgainstStored refuses only after this agent has caught up, because the stored settings may allow the request.
func (s *Service) checkAgainstStored(c *gin.Context, source wire.SourceID, in *wire.IngestionSpec) error {
	check := func(v *state.View) error {
		if err := control.CheckRecordedGroups(v, source, in); err != nil {
			return err
		}
		if stored, found := v.Ingestion(source); found {
			return in.CheckDeletion(&stored.IngestionSpec)
		}
		return in.CheckDeletion(&wire.IngestionSpec{})
	}
	return check(s.cfg.Control.ViewWith(c.Request.Context(), func(v *state.View) bool { return check(v) == nil }))
}

// checkFormat refuses the loss of a stored format. A caller who forgets the field when it changes
// another would have images deleted without their names. d may be nil.
func (s *Service) checkFormat(source wire.SourceID, d *wire.IngestDirectory) error {
	const field = "directory.format"
	if d == nil || d.Format != "" {
		return nil
	}

	stored, found := s.cfg.Store.View().Ingestion(source)
	if !found || stored.Directory == nil || stored.Directory.Format == "" {
		return nil
	}
	return wire.InField(field, wire.Errorf(wire.CodeConflict,
		"the directory of %s has the format %q: give it again. To read images instead, first set the ingestion without a directory",
		source, stored.Directory.Format))
}

// expectedIndex returns ?modify_index=, or nil.
func (s *Service) expectedIndex(c *gin.Context) (*uint64, error) {
	const name = "modify_index"
	q, err := web.QueryOf(c)
	if err != nil || !q.Has(name) {
		return nil, err
	}

	index, err := web.ParseUint(q, name, 0, 0, math.MaxUint64)
	return &index, err
}

// checkVideo checks the camera and the recording.
func (s *Service) checkVideo(c *gin.Context, in *wire.IngestionSpec) error {
	if err := control.CheckMaySetCamera(c); err != nil && in.Camera != nil {
		return err
	}
	if err := in.Validate(); err != nil {
		return err
	}
	if in.Camera == nil {
		return nil
	}
	if node := in.Camera.Node; node != "" {
		if _, known := s.cfg.Store.View().Node(node); !known {
			return wire.InField("camera.node", wire.Errorf(wire.CodeNotFound, "node %q is unknown", node))
		}
	}
	return nil
}

func (s *Service) DeleteIngestion(c *gin.Context) (web.Reply, error) {
	source, err := web.PathName[wire.SourceID](c, "source")
	if err != nil {
		return web.Reply{}, err
	}
	row, _, err := control.Propose[wire.Ingestion](s.cfg.Control, c, state.DeleteIngestion{Source: source})
	return web.Reply{Body: row}, err
}
