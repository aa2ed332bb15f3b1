package objectapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// ListMembers lists the members of a set that the token allows. A producer's token often names only its own.
func (s *Service) ListMembers(c *gin.Context) (web.Reply, error) {
	name, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return web.Reply{}, err
	}

	isKnown := func(v *state.View) bool {
		_, isPersistent := v.Persistent(name)
		_, isCluster := v.Cluster(wire.ClusterName(name))
		_, isMember := v.Instance(name)
		return isPersistent || isCluster || isMember || len(control.MembersOf(v, name)) > 0
	}
	v := s.cfg.Control.ViewWith(c.Request.Context(), isKnown)

	scope := web.ScopeOf(c)
	set := wire.Set{Members: []wire.SetMember{}}
	for _, member := range control.MembersOf(v, name) {
		if scope.Instance(member.ID) == nil {
			set.Members = append(set.Members, member)
		} else {
			set.Hidden++
		}
	}

	if err := scope.Instance(name); err != nil && len(set.Members) == 0 {
		return web.Reply{}, err
	}
	if !isKnown(v) {
		return web.Reply{}, wire.InField("framedb_id", wire.Errorf(wire.CodeNotFound,
			"set %q is unknown: see framedb bucket list and framedb cluster list, or create it with --each-node", name))
	}
	return web.OK(set)
}
