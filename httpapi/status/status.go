package status

import (
	"github.com/gin-gonic/gin"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/routing/outage"
	"github.com/framedb/framedb/raftstore/state"
)

func (s *Service) Health(*gin.Context) (web.Reply, error) {
	return web.OK(wire.HealthReport{Status: "ok"})
}

func (s *Service) Ready(c *gin.Context) (web.Reply, error) {
	feature.Announce(c.Writer.Header())
	if s.cfg.Stopping.Err() != nil {
		return web.Reply{}, web.RetryableError(wire.CodeUnavailable, "the agent is stopping")
	}
	if err := s.cfg.Ready(); err != nil {
		return web.Reply{}, web.RetryableError(wire.CodeUnavailable, "not ready: %v", err)
	}
	return web.OK(wire.HealthReport{Status: "ready"})
}

// MetricsPage serves the metrics in the format of Prometheus.
func (s *Service) MetricsPage() web.Handler {
	page := promhttp.HandlerFor(s.cfg.Gatherer, promhttp.HandlerOpts{})
	return func(c *gin.Context) (web.Reply, error) {
		page.ServeHTTP(c.Writer, c.Request)
		return web.Reply{Written: true}, nil
	}
}

// briefStatus is a wire.Status without the lists that grow with the deployment.
type briefStatus struct {
	wire.Status
	Clusters *struct{} `json:"clusters,omitempty"`
	Storage  *struct{} `json:"storage,omitempty"`
	Degraded *struct{} `json:"degraded,omitempty"`
}

func (s *Service) Status(c *gin.Context) (web.Reply, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	brief, err := web.ParseFlag(q, "brief")
	if err != nil {
		return web.Reply{}, err
	}
	v := s.cfg.Store.View()
	control.SetIndex(c, v.Index())
	status := s.statusOf(v, brief)
	status.CA = s.cfg.Authority.PEM(c.Request.Context())
	if brief {
		return web.OK(briefStatus{Status: status})
	}
	status.Degraded = findings.Degraded(s.knownFindings(&status))
	return web.OK(status)
}

// statusOf fills in everything except Degraded.
func (s *Service) statusOf(v *state.View, brief bool) wire.Status {
	members := web.EmptyNotNull(s.cfg.Members())
	status := wire.Status{
		Node: s.cfg.Node, Version: s.cfg.Version, Driver: s.cfg.Driver,
		Socket: s.cfg.Socket, SocketDir: s.cfg.SocketDir,
		Leader: leaderOf(members), Index: v.Index(), StartedAt: s.cfg.StartedAt,
		Deployment: s.cfg.Store.Deployment(), Members: members, Sources: v.CountSources(), Mappings: v.CountMappings(),
	}
	if !brief {
		down := outage.Of(v, members, s.cfg.Driver)
		status.Clusters, status.Storage = web.RowsOf(down.Clusters(v.Clusters())), web.RowsOf(down.AllStorage(v.PersistentInstances()))
		status.SharedTags, status.Stores = v.SharedTags(), s.cfg.Stores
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
