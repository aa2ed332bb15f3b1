package ingest

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/ingest"
)

// metrics holds the service's metrics. No label names a source, because there may be a
// million sources.
type metrics struct {
	unregister func()

	frames   *prometheus.CounterVec // accepted, by level
	bytes    prometheus.Counter
	repeated prometheus.Counter
	failed   *prometheus.CounterVec // by code
	refused  *prometheus.CounterVec // by what was full
	latency  *prometheus.HistogramVec

	writes     *prometheus.HistogramVec // seconds, by result
	batch      prometheus.Histogram     // frames
	batchBytes prometheus.Histogram
	written    prometheus.Counter // bytes
	retries    prometheus.Counter

	spooledFrames prometheus.Counter
	spooledBytes  prometheus.Counter
	spoolSeconds  prometheus.Histogram
	drained       prometheus.Counter
	drainedBytes  prometheus.Counter
	damaged       prometheus.Counter
	expired       prometheus.Counter
	dropped       prometheus.Counter
	messages      *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer, s *Service) (*metrics, error) {
	var all []prometheus.Collector
	opts := func(name, help string) prometheus.Opts {
		return prometheus.Opts{Name: "framedb_ingest_" + name, Help: help}
	}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts(opts(name, help)))
		all = append(all, c)
		return c
	}
	counters := func(name, help, label string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts(opts(name, help)), []string{label})
		all = append(all, c)
		return c
	}
	histogram := func(name, help string, buckets []float64) prometheus.Histogram {
		h := prometheus.NewHistogram(prometheus.HistogramOpts{Name: "framedb_ingest_" + name, Help: help, Buckets: buckets})
		all = append(all, h)
		return h
	}
	histograms := func(name, help, label string, buckets []float64) *prometheus.HistogramVec {
		h := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "framedb_ingest_" + name, Help: help, Buckets: buckets}, []string{label})
		all = append(all, h)
		return h
	}
	seconds := []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 10}
	m := &metrics{
		frames:     counters("frames_total", "Frames that were acknowledged, by the level that was reached.", "level"),
		bytes:      counter("bytes_total", "Bytes of acknowledged frames, in all sizes."),
		repeated:   counter("duplicates_total", "Acknowledged frames that an earlier attempt had already stored."),
		failed:     counters("failed_frames_total", "Frames that failed or were broken, by error code.", "code"),
		refused:    counters("refused_total", "Calls and frames that were refused because memory or the spool is full.", "full"),
		latency:    histograms("latency_seconds", "Time from the call to the acknowledgement of a frame, by level.", "level", seconds),
		writes:     histograms("write_seconds", "Duration of writes to instances, by result.", "result", seconds),
		batch:      histogram("batch_frames", "Frames per write of one partition.", prometheus.ExponentialBuckets(1, 2, 10)),
		batchBytes: histogram("batch_bytes", "Bytes per write of one partition.", prometheus.ExponentialBuckets(4096, 4, 8)),
		written:    counter("written_bytes_total", "Bytes written to instances."),
		retries:    counter("retries_total", "Writes that failed and are tried again."),

		spooledFrames: counter("spooled_frames_total", "Frames appended to the spool."),
		spooledBytes:  counter("spooled_bytes_total", "Bytes appended to the spool."),
		spoolSeconds:  histogram("spool_seconds", "Duration of one append to the spool.", seconds),
		drained:       counter("drained_frames_total", "Frames written from the spool to their target."),
		drainedBytes:  counter("drained_bytes_total", "Bytes written from the spool to their target."),
		damaged:       counter("damaged_frames_total", "Spooled frames that were lost to disk corruption."),
		expired:       counter("expired_frames_total", "Frames that expired in the spool."),
		dropped:       counter("dropped_frames_total", "Acknowledged frames that were dropped. Should be zero."),
		messages:      counters("backpressure_messages_total", "Back-pressure messages, by direction (sent or heard).", "way"),
	}
	all = append(all, depths{s})
	var done []prometheus.Collector
	m.unregister = func() {
		for _, c := range done {
			reg.Unregister(c)
		}
	}
	if reg == nil {
		return m, nil
	}
	for _, c := range all {
		if err := reg.Register(c); err != nil {
			m.unregister()
			return nil, err
		}
		done = append(done, c)
	}
	return m, nil
}

func (m *metrics) accepted(c *call, f *ingest.Frame, r *ingest.Result) {
	level := string(r.Level.Promise)
	m.frames.WithLabelValues(level).Inc()
	m.bytes.Add(float64(f.Bytes()))
	m.latency.WithLabelValues(level).Observe(time.Since(c.start).Seconds())
	if r.Duplicate {
		m.repeated.Inc()
	}
}

func (m *metrics) wrote(frames int, bytes int64, elapsed time.Duration, err error) {
	result := "ok"
	if err != nil {
		result = "error"
	}
	m.writes.WithLabelValues(result).Observe(elapsed.Seconds())
	if err == nil {
		m.batch.Observe(float64(frames))
		m.batchBytes.Observe(float64(bytes))
		m.written.Add(float64(bytes))
	}
}

func (m *metrics) spooled(frames int, bytes int64, elapsed time.Duration) {
	m.spooledFrames.Add(float64(frames))
	m.spooledBytes.Add(float64(bytes))
	m.spoolSeconds.Observe(elapsed.Seconds())
}

func (m *metrics) drainedFrames(frames int, bytes int64) {
	m.drained.Add(float64(frames))
	m.drainedBytes.Add(float64(bytes))
}

// depths collects the gauges of the backlog in memory and on disk.
type depths struct{ service *Service }

var depthDescs = struct{ memory, records, bytes, age, partitions *prometheus.Desc }{
	prometheus.NewDesc("framedb_ingest_memory_bytes", "Bytes of frames in memory.", nil, nil),
	prometheus.NewDesc("framedb_ingest_spool_frames", "Frames on disk that are not written yet.", nil, nil),
	prometheus.NewDesc("framedb_ingest_spool_bytes", "Bytes that the spools take on disk.", nil, nil),
	prometheus.NewDesc("framedb_ingest_spool_oldest_seconds", "Age of the oldest frame on disk.", nil, nil),
	prometheus.NewDesc("framedb_ingest_lanes", "Partitions (one source at one target), by state: direct, spooling or trouble.", []string{"state"}, nil),
}

// Describe implements prometheus.Collector.
func (depths) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{depthDescs.memory, depthDescs.records, depthDescs.bytes, depthDescs.age, depthDescs.partitions} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (d depths) Collect(ch chan<- prometheus.Metric) {
	st := d.service.Status()
	age := 0.0
	if !st.Oldest.IsZero() {
		age = time.Since(st.Oldest).Seconds()
	}
	gauge := func(desc *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, v, labels...)
	}
	gauge(depthDescs.memory, float64(st.MemoryBytes))
	gauge(depthDescs.records, float64(st.SpoolFrames))
	gauge(depthDescs.bytes, float64(st.SpoolBytes))
	gauge(depthDescs.age, age)
	gauge(depthDescs.partitions, float64(st.Direct), "direct")
	gauge(depthDescs.partitions, float64(st.Spooling), "spooling")
	gauge(depthDescs.partitions, float64(len(st.Trouble)), "trouble")
}
