package jobs

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/internal/jobs/session"
)

// metrics is the collector of a Service. A job has gauges only on the agent that coordinates it, and
// only while it has workers.
type metrics struct {
	service                  *Service
	attempts                 *prometheus.CounterVec
	objects, workers, paused *prometheus.Desc
}

func newMetrics(s *Service) *metrics {
	job := []string{"bucket", "job_name"}

	return &metrics{
		service: s,
		attempts: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "framedb_job_attempts_total", Help: "Attempts of this node's workers to process an object, by their outcome: done, failed or timed_out.",
		}, append(job, "outcome")),
		objects: prometheus.NewDesc("framedb_job_objects", "Objects of a running job, by their state: done, left or failed.", append(job, "state"), nil),
		workers: prometheus.NewDesc("framedb_job_workers", "Connected workers of a running job.", job, nil),
		paused:  prometheus.NewDesc("framedb_job_paused", "1 while a running job waits for a bucket that is full or unreachable, or for its function to work again.", job, nil),
	}
}

func (m *metrics) count(job ID, attempt session.Attempt) {
	m.attempts.WithLabelValues(string(job.Bucket), string(job.Name), string(attempt)).Inc()
}

func (m *metrics) forget(job ID) {
	m.attempts.DeletePartialMatch(prometheus.Labels{"bucket": string(job.Bucket), "job_name": string(job.Name)})
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(out chan<- *prometheus.Desc) {
	m.attempts.Describe(out)
	out <- m.objects
	out <- m.workers
	out <- m.paused
}

// Collect implements prometheus.Collector. It adds up the coordinators of a job.
func (m *metrics) Collect(out chan<- prometheus.Metric) {
	m.attempts.Collect(out)

	type gauges struct{ done, left, failed, workers, paused float64 }
	all := map[ID]gauges{}
	for _, c := range m.service.coordinators() {
		job, g := c.summary(), all[c.key.ID]
		g.done += float64(job.Done)
		g.left += float64(job.Left)
		g.failed += float64(job.Failed)
		g.workers += float64(job.Workers)
		if job.Paused != "" {
			g.paused = 1
		}
		all[c.key.ID] = g
	}

	for id, g := range all {
		bucket, name := string(id.Bucket), string(id.Name)
		out <- prometheus.MustNewConstMetric(m.objects, prometheus.GaugeValue, g.done, bucket, name, "done")
		out <- prometheus.MustNewConstMetric(m.objects, prometheus.GaugeValue, g.left, bucket, name, "left")
		out <- prometheus.MustNewConstMetric(m.objects, prometheus.GaugeValue, g.failed, bucket, name, "failed")
		out <- prometheus.MustNewConstMetric(m.workers, prometheus.GaugeValue, g.workers, bucket, name)
		out <- prometheus.MustNewConstMetric(m.paused, prometheus.GaugeValue, g.paused, bucket, name)
	}
}
