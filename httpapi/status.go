package httpapi

import (
	"github.com/gin-gonic/gin"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/findings"
	"github.com/framedb/framedb/raftstore/state"
)

func (s *Server) health(*gin.Context) (reply, error) { return ok(wire.HealthReport{Status: "ok"}) }

func (s *Server) ready(*gin.Context) (reply, error) {
	if s.stopping.Err() != nil {
		return reply{}, later(wire.CodeUnavailable, "the agent is stopping")
	}
	if err := s.cfg.Ready(); err != nil {
		return reply{}, later(wire.CodeUnavailable, "not ready: %v", err)
	}
	return ok(wire.HealthReport{Status: "ready"})
}

func (s *Server) metricsPage() handler {
	page := promhttp.HandlerFor(s.cfg.Gatherer, promhttp.HandlerOpts{})
	return func(c *gin.Context) (reply, error) {
		page.ServeHTTP(c.Writer, c.Request)
		return reply{written: true}, nil
	}
}

// briefStatus is a wire.Status without the lists that grow with the deployment.
type briefStatus struct {
	wire.Status
	Clusters *struct{} `json:"clusters,omitempty"`
	Storage  *struct{} `json:"storage,omitempty"`
	Degraded *struct{} `json:"degraded,omitempty"`
}

func (s *Server) v1Status(c *gin.Context) (reply, error) {
	q, err := queryOf(c)
	if err != nil {
		return reply{}, err
	}
	brief, err := parseFlag(q, "brief")
	if err != nil {
		return reply{}, err
	}
	v := s.cfg.Store.View()
	setIndex(c, v.Index())
	status := s.status(v, brief)
	if brief {
		return ok(briefStatus{Status: status})
	}
	status.Degraded = findings.Degraded(s.knownFindings(&status))
	return ok(status)
}

// status fills in everything except Degraded.
func (s *Server) status(v *state.View, brief bool) wire.Status {
	members := emptyNotNull(s.cfg.Members())
	status := wire.Status{
		Node: s.cfg.Node, Version: s.cfg.Version, Driver: s.cfg.Driver,
		Socket: s.cfg.Socket, SocketDir: s.cfg.SocketDir,
		Leader: leaderOf(members), Index: v.Index(), StartedAt: s.cfg.StartedAt,
		Deployment: s.cfg.Store.Deployment(), Members: members, Sources: v.CountSources(), Mappings: v.CountMappings(),
	}
	if !brief {
		status.Clusters, status.Storage = rowsOf(v.Clusters()), rowsOf(v.PersistentInstances())
		status.SharedTags = v.SharedTags()
	}
	return status
}

func leaderOf(members []wire.Member) wire.NodeName {
	for _, m := range members {
		if m.Leader {
			return m.Name
		}
	}
	return ""
}
