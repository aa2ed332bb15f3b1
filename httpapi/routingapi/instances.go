package routingapi

import (
	"slices"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// ListInstances reads only the store, so it reports the last known roles.
func (s *Service) ListInstances(c *gin.Context) (control.ViewQuery, error) {
	q, err := web.QueryOf(c)
	cluster, tag := wire.ClusterName(q.Get("cluster")), wire.NodeTag(q.Get("node_tag"))
	if err := web.FirstError(err, web.CheckOptional("cluster", cluster), web.CheckOptional("node_tag", tag)); err != nil {
		return nil, err
	}
	scope := web.ScopeOf(c)
	return func(v *state.View) (any, error) {
		memory := slices.DeleteFunc(instancesIn(v, cluster), func(i *wire.Instance) bool { return scope.Instance(i.ID) != nil })
		storage := scope.AllowedStorage(v.PersistentInstances())
		outage := s.cfg.Control.Outage(v)
		return web.Rows(func(yield func(any) bool) {
			for _, i := range memory {
				if (tag == "" || i.NodeTag == tag) && !yield(s.cfg.Control.Resolved(outage.Member(i))) {
					return
				}
			}
			for _, p := range storage {
				if cluster == "" && (tag == "" || p.NodeTag == tag) && !yield(s.cfg.Control.ResolvedStorage(outage.Storage(p))) {
					return
				}
			}
		}), nil
	}, nil
}

func instancesIn(v *state.View, cluster wire.ClusterName) []*wire.Instance {
	if cluster != "" {
		return v.InstancesOf(cluster)
	}
	return v.Instances()
}

// GetInstance resolves a FrameDB ID to its URL and its current role according to
// Sentinel.
func (s *Service) GetInstance() web.Handler {
	stored := s.cfg.Control.Reads(s.queryInstance, wire.TableInstances, wire.TablePersistent, wire.TableClusters)
	return func(c *gin.Context) (web.Reply, error) {
		rep, err := stored(c)
		if err != nil {
			return web.Reply{}, err
		}
		res := rep.Body.(wire.Resolved)
		if res.Kind == wire.KindMemory {
			res = s.cfg.Control.WithCurrentRole(c.Request.Context(), res, string(res.ID) != c.Param("framedb_id"))
		}
		return web.OK(res)
	}
}

func (s *Service) queryInstance(c *gin.Context) (control.ViewQuery, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	return func(v *state.View) (any, error) {
		outage := s.cfg.Control.Outage(v)
		if p, found := v.Persistent(id); found {
			return s.cfg.Control.ResolvedStorage(outage.Storage(p)), nil
		}
		i, err := control.MemberIn(v, id)
		if err != nil {
			return nil, err
		}
		return s.cfg.Control.Resolved(outage.Member(i)), nil
	}, err
}

func (s *Service) Topology(c *gin.Context) (web.Reply, error) {
	name, err := web.PathName[wire.ClusterName](c, "name")
	if err != nil {
		return web.Reply{}, err
	}
	v := s.cfg.Store.View()
	if _, err := control.ClusterIn(v, name); err != nil {
		return web.Reply{}, err
	}
	topology, err := s.cfg.Control.Topology(c.Request.Context(), v, name)
	return web.Reply{Body: topology}, err
}
