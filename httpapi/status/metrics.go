package status

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/internal/lib/findings"
)

// RegisterMetrics adds the agent's version, and the gauge behind the alert for any problem. Collecting them sends no requests.
func (s *Service) RegisterMetrics(r prometheus.Registerer) error {
	build := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "framedb_build_info", Help: "Always 1. The labels have the agent's node and version.",
	}, []string{"node", "version"})
	build.WithLabelValues(string(s.cfg.Node), s.cfg.Version).Set(1)
	if err := r.Register(build); err != nil {
		return err
	}

	opts := prometheus.GaugeOpts{Name: "framedb_problems", Help: "Entries of degraded in this agent's status. Notices do not count."}

	return r.Register(prometheus.NewGaugeFunc(opts, func() float64 {
		status := s.statusOf(s.cfg.Store.View(), false)
		return float64(len(findings.Degraded(findings.Merge(s.knownFindings(&status)))))
	}))
}
