package recorder

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/framedb/framedb/client/wire"
)

// loss says why a segment was never stored.
type loss string

const (
	lostSpoolFull  loss = "spool_full"
	lostUnreadable loss = "unreadable"
	lostInstance   loss = "instance_removed" // the user has discarded it
	lostExpired    loss = "expired"
	lostDiskFull   loss = "disk_full"
	lostClockJump  loss = "clock_jump"
	lostRestart    loss = "group_restarted"
	lostLogFull    loss = "results_overflowed"
)

type metrics struct {
	segments, bytes, lost *prometheus.CounterVec
	lostFrames, trimmed   prometheus.Counter
	waiting               prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) metrics {
	factory := promauto.With(reg)
	counters := func(name, help, label string) *prometheus.CounterVec {
		return factory.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{label})
	}
	m := metrics{
		segments: counters("framedb_recording_segments_total", "Segments that this agent has stored in a persistent instance.", "source"),
		bytes:    counters("framedb_recording_bytes_total", "Bytes of the segments that this agent has stored.", "source"),
		lost:     counters("framedb_recording_lost_segments_total", "Segments, or parts of them, that this agent could not record or store.", "reason"),
		lostFrames: factory.NewCounter(prometheus.CounterOpts{
			Name: "framedb_recording_lost_frames_total", Help: "Frames that the group of a recording dropped before this agent could record them."}),
		trimmed: factory.NewCounter(prometheus.CounterOpts{
			Name: "framedb_recording_trimmed_segments_total", Help: "Stored segments that were deleted early, because their instance was nearly full."}),
		waiting: factory.NewGauge(prometheus.GaugeOpts{
			Name: "framedb_recording_waiting_bytes", Help: "Bytes of the closed segments that wait on this agent's disk."}),
	}
	for _, reason := range []loss{lostSpoolFull, lostUnreadable, lostInstance, lostExpired, lostDiskFull, lostClockJump, lostRestart, lostLogFull} {
		m.lost.WithLabelValues(string(reason)) // without a zero, increase() misses the first loss
	}
	return m
}

func (m *metrics) stored(source wire.SourceID, bytes int64) {
	m.segments.WithLabelValues(string(source)).Inc()
	m.bytes.WithLabelValues(string(source)).Add(float64(bytes))
}
