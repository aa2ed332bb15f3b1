package status

import (
	"maps"
	"slices"
	"time"

	"github.com/gin-gonic/gin"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/httpapi/web/traffic"
)

// NodeTrafficPath is the route at which agents ask each other for their totals.
const NodeTrafficPath = "/v1/traffic/node"

// trafficReport is the answer of GET /v1/traffic. No byte counts in two of its totals.
type trafficReport struct {
	Totals []traffic.Totals `json:"totals"`
	// Uncounted names the live agents that did not answer.
	Uncounted []wire.NodeName `json:"uncounted"`
}

// Traffic returns the totals of all agents, and those of the clusters' masters.
func (s *Service) Traffic(c *gin.Context) (web.Reply, error) {
	others := slices.DeleteFunc(slices.Clone(s.cfg.Members()), func(m wire.Member) bool { return !m.Alive || m.Name == s.cfg.Node })
	answers := make([]traffic.Totals, len(others))
	var queries errgroup.Group
	queries.SetLimit(parallelAgents)
	for i, m := range others {
		queries.Go(func() error { return s.queryAgent(c.Request, m.Address, NodeTrafficPath, &answers[i]) })
	}
	samples := s.cfg.Activity.All(c.Request.Context(), s.cfg.Store.View())
	queries.Wait() // a failure leaves its answer empty

	report := trafficReport{Totals: []traffic.Totals{s.ownTotals()}, Uncounted: []wire.NodeName{}}
	for i, m := range others {
		if answers[i].Node == m.Name {
			report.Totals = append(report.Totals, answers[i])
		} else {
			report.Uncounted = append(report.Uncounted, m.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(samples)) {
		if sample := samples[name]; sample.Err == nil {
			report.Totals = append(report.Totals, sample.Traffic)
		}
	}
	return web.OK(report)
}

// NodeTraffic returns this agent's part of Traffic.
func (s *Service) NodeTraffic(*gin.Context) (web.Reply, error) { return web.OK(s.ownTotals()) }

func (s *Service) ownTotals() traffic.Totals {
	totals := s.cfg.Traffic.Totals()
	totals.Node, totals.Run = s.cfg.Node, s.cfg.StartedAt.Format(time.RFC3339Nano)
	return totals
}
