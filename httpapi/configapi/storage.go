package configapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/naming"
	"github.com/framedb/framedb/raftstore/state"
)

func (s *Service) ListStorage(c *gin.Context) (control.ViewQuery, error) {
	scope := web.ScopeOf(c)
	return func(v *state.View) (any, error) {
		return web.RowsIn(s.cfg.Control.Outage(v).AllStorage(scope.AllowedStorage(v.PersistentInstances()))), nil
	}, nil
}

func (s *Service) GetStorage(c *gin.Context) (control.ViewQuery, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	return func(v *state.View) (any, error) {
		row, err := control.PersistentIn(v, id)
		if err != nil {
			return nil, err
		}
		return s.cfg.Control.Outage(v).Storage(row), nil
	}, err
}

// notedStorage is the answer to a change of a persistent instance.
type notedStorage struct {
	wire.PersistentInstance
	Notes []string `json:"notes,omitempty"`
}

func (s *Service) withNotes(p wire.PersistentInstance) notedStorage {
	return notedStorage{p, findings.OneCopyNotes(&p, s.cfg.Driver)}
}

func (s *Service) CreateStorage(c *gin.Context, in *wire.CreateStorage) (web.Reply, error) {
	row, err := s.cfg.Control.CreateStorage(c, *in)
	if err != nil {
		return web.Reply{}, err
	}
	return web.Created(s.withNotes(row))
}

func (s *Service) UpdateStorage(c *gin.Context, in *wire.UpdateStorage) (web.Reply, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return web.Reply{}, err
	}
	row, err := s.cfg.Control.UpdateStorage(c, id, *in)
	return web.Reply{Body: s.withNotes(row)}, err
}

func (s *Service) MoveStorage(c *gin.Context, in *wire.MoveStorage) (web.Reply, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return web.Reply{}, err
	}
	row, err := s.cfg.Control.MoveStorage(c, id, *in)
	return web.Reply{Body: row}, err
}

func (s *Service) RemoveStorage(c *gin.Context) (web.Reply, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return web.Reply{}, err
	}
	row, gone, err := s.cfg.Control.RemoveStorage(c, id)
	if err == nil && !gone {
		err = control.Unremoved(c, naming.Group(&row), string(id))
	}
	return web.Reply{Body: row}, err
}
