package groupapi

import (
	"cmp"
	"context"
	"net/http"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/pattern"
	"github.com/framedb/framedb/raftstore/state"
)

// Groups is the part of groups.Hub that maintains recorded groups.
type Groups interface {
	control.Subscriber
	// RemoveGroup releases the frames of a group that has no consumers. It calls unrecord to
	// delete the group's record.
	RemoveGroup(ctx context.Context, name wire.GroupName, unrecord func() error) (wire.RemovedGroup, error)
}

func errNoGroups() error {
	return wire.Errorf(wire.CodeUnavailable, "this agent does not maintain consumer groups")
}

// GetGroup returns the record of a named group.
func (s *Service) GetGroup(c *gin.Context) (web.Reply, error) {
	name, err := web.PathName[wire.GroupName](c, "name")
	if err != nil {
		return web.Reply{}, err
	}
	g, found := s.cfg.Store.View().Group(name)
	if !found {
		return web.Reply{}, wire.Errorf(wire.CodeNotFound, "group %q is not recorded", name)
	}
	return web.Reply{Body: g.Record()}, nil
}

// CreateGroup declares a permanent group.
func (s *Service) CreateGroup(c *gin.Context, in *wire.CreateGroup) (web.Reply, error) {
	if err := web.FirstError(in.Validate(), pattern.Check(in.Sources), checkForward(in.Name, in.Forward)); err != nil {
		return web.Reply{}, err
	}
	s.keepSettings(c, in)
	in.KeepLast = max(in.KeepLast, 1)
	record, err := s.declare(c, state.CreateGroup{CreateGroup: *in})
	return web.Reply{Status: http.StatusCreated, Body: record}, err
}

// keepSettings fills in the settings that a call does not name from the group that consumers have created.
func (s *Service) keepSettings(c *gin.Context, in *wire.CreateGroup) {
	// A consumer may just have begun at another agent, so no local view is recent enough.
	v := s.cfg.Control.ViewWith(c.Request.Context(), func(*state.View) bool { return false })

	if g, found := v.Group(in.Name); found {
		in.KeepLast = cmp.Or(in.KeepLast, g.KeepLast)
		in.Spread = in.Spread || g.Spread
		in.Forward = in.Forward || g.Forward
	}
}

// UpdateGroup changes a permanent group.
func (s *Service) UpdateGroup(c *gin.Context, in *wire.UpdateGroup) (web.Reply, error) {
	name, err := web.PathName[wire.GroupName](c, "name")
	if err == nil {
		err = web.FirstError(in.Validate(), pattern.Check(in.Sources), checkForward(name, in.Forward != nil && *in.Forward))
	}
	if err != nil {
		return web.Reply{}, err
	}
	record, err := s.declare(c, state.UpdateGroup{Name: name, UpdateGroup: *in})
	return web.Reply{Body: record}, err
}

// checkForward refuses a stage whose name has a dot.
func checkForward(name wire.GroupName, forward bool) error {
	if !forward {
		return nil
	}
	return name.CheckStage()
}

func (s *Service) declare(c *gin.Context, cmd state.Command) (record wire.GroupRecord, err error) {
	if s.cfg.Groups == nil {
		return record, errNoGroups()
	}
	record, _, err = control.Propose[wire.GroupRecord](s.cfg.Control, c, cmd)
	return record, err
}

// RemoveGroup removes a named group and releases its frames.
func (s *Service) RemoveGroup(c *gin.Context) (web.Reply, error) {
	name, err := web.PathName[wire.GroupName](c, "name")
	if err != nil {
		return web.Reply{}, err
	}
	if s.cfg.Groups == nil {
		return web.Reply{}, errNoGroups()
	}
	removed, err := s.cfg.Groups.RemoveGroup(c.Request.Context(), name, func() error {
		_, _, err := control.Propose[wire.RemovedGroup](s.cfg.Control, c, state.RemoveGroup{Name: name})
		return err
	})
	if wire.CodeOf(err) == wire.CodeNotFound && s.cfg.Control.IsRepeated(c, state.RemoveGroup{Name: name}) {
		return web.Reply{Body: wire.RemovedGroup{Name: name}}, nil
	}
	if err == nil {
		c.Set(web.Changed, true)
	}
	return web.Reply{Body: removed}, err
}
