package groups

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/internal/memory/groupstore"
)

// hubMetrics describe the consumers that are connected to this agent.
type hubMetrics struct {
	consumers prometheus.Gauge
	delivery  prometheus.Histogram
	delivered *prometheus.CounterVec
	took, age *prometheus.HistogramVec
}

func newHubMetrics(cfg Config) hubMetrics {
	byGroup := func(name, help string) *prometheus.HistogramVec {
		buckets := []float64{.002, .005, .01, .02, .04, .07, .1, .25, .5, 1, 2.5, 10, 60}
		return prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets}, []string{"group"})
	}
	m := hubMetrics{
		took: byGroup("framedb_consumer_work_seconds", "Time from a frame's delivery until its acknowledgement."),
		age:  byGroup("framedb_consumer_frame_age_seconds", "Time from a frame's capture until its acknowledgement."),
		consumers: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "framedb_consumers", Help: "Consumers of groups that are connected to this agent.",
		}),
		delivery: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "framedb_consumer_delivery_seconds", Help: "Time from a frame's announcement until a consumer got it for the first time.",
			Buckets: []float64{.0005, .001, .002, .005, .01, .02, .05, .1, .25, .5, 1, 2.5, 10, 60},
		}),
		delivered: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "framedb_consumer_frames_total", Help: "Frames delivered to this agent's consumers, in shared memory or as a copy.",
		}, []string{"by"}),
	}
	if cfg.Registerer == nil {
		return m
	}
	for _, c := range []prometheus.Collector{m.consumers, m.delivery, m.delivered, m.took, m.age} {
		if err := cfg.Registerer.Register(c); err != nil {
			cfg.Logger.Warn("cannot register consumer metrics", "err", err)
		}
	}
	return m
}

// countDeliveries counts frames that are about to be sent to a consumer.
func (m *hubMetrics) countDeliveries(list []Frame) {
	for _, f := range list {
		by := "copy"
		if f.Memory != nil {
			by = "shared_memory"
		}
		m.delivered.WithLabelValues(by).Inc()
		if f.Deliveries == 1 {
			m.delivery.Observe(max(0, time.Since(groupstore.Mark(f.ID[len(f.Source)+1:]).Announced()).Seconds()))
		}
	}
}
