package status

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/internal/findings"
)

// RegisterMetrics adds the gauge behind the alert for any problem. Collecting it sends no requests.
func (s *Service) RegisterMetrics(r prometheus.Registerer) error {
	opts := prometheus.GaugeOpts{Name: "framedb_problems", Help: "Entries of degraded in this agent's status. Notices do not count."}

	return r.Register(prometheus.NewGaugeFunc(opts, func() float64 {
		status := s.statusOf(s.cfg.Store.View(), false)
		return float64(len(findings.Degraded(findings.Merge(s.knownFindings(&status)))))
	}))
}
