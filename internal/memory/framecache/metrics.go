package framecache

import "github.com/prometheus/client_golang/prometheus"

// metrics count requested frames by result, and frames that enter or are evicted from the
// cache.
type metrics struct {
	served, missing, full, quota, unavailable prometheus.Counter
	filled, written, evicted, declined        prometheus.Counter
}

func (m *metrics) register(to prometheus.Registerer, s *Store) error {
	reads := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "framedb_shared_memory_reads_total",
		Help: "Frames that readers of this node asked for, by result: in shared memory (served), no such key (missing), or left to the reader to copy from Redis because the memory is full (full), the reader's quota is reached (quota) or the master is not followed (unavailable).",
	}, []string{"result"})
	m.served, m.missing, m.full = reads.WithLabelValues("served"), reads.WithLabelValues("missing"), reads.WithLabelValues("full")
	m.quota, m.unavailable = reads.WithLabelValues("quota"), reads.WithLabelValues("unavailable")
	m.filled = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "framedb_shared_memory_filled_total", Help: "Frames that were read from Redis into shared memory.",
	})
	m.written = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "framedb_shared_memory_written_total", Help: "Frames that writers of this node put into shared memory.",
	})
	m.evicted = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "framedb_shared_memory_evicted_total", Help: "Frames that were dropped from shared memory to make room.",
	})
	m.declined = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "framedb_shared_memory_declined_total", Help: "Frames of local sources for which shared memory had no room.",
	})
	all := []prometheus.Collector{reads, m.filled, m.written, m.evicted, m.declined,
		s.gauge("local", "Shared memory that the frames of local sources take up, in bytes.", func() int64 { return s.locals.bytes }),
		s.gauge("used", "Shared memory that frames take up, in bytes.", func() int64 { return s.arena.Used() }),
		s.gauge("total", "Shared memory that the agent has allocated, in bytes.", func() int64 { return s.arena.Total() }),
		s.gauge("limit", "Shared memory that the agent may allocate, in bytes.", func() int64 { return s.arena.Limit() }),
	}
	for _, c := range all {
		if err := to.Register(c); err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) gauge(name, help string, read func() int64) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "framedb_shared_memory_" + name + "_bytes", Help: help}, func() float64 {
		s.mu.Lock()
		defer s.mu.Unlock()
		return float64(read())
	})
}
