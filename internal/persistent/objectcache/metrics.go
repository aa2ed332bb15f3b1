package objectcache

import "github.com/prometheus/client_golang/prometheus"

type metrics struct {
	bytes                   prometheus.GaugeFunc
	hits, fetches, failures prometheus.Counter
}

func newMetrics(c *Cache) metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}

	return metrics{
		bytes: prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "framedb_object_cache_bytes", Help: "Bytes of the objects in this node's cache.",
		}, func() float64 { return float64(c.Bytes()) }),
		hits:     counter("framedb_object_cache_hits_total", "Reads and files that this node's cache has served."),
		fetches:  counter("framedb_object_cache_fetches_total", "Objects that were fetched into this node's cache."),
		failures: counter("framedb_object_cache_failures_total", "Files of this node's cache that failed their verification or could not be written."),
	}
}

// Register registers the cache's metrics.
func (c *Cache) Register(r prometheus.Registerer) error {
	for _, metric := range []prometheus.Collector{c.metrics.bytes, c.metrics.hits, c.metrics.fetches, c.metrics.failures} {
		if err := r.Register(metric); err != nil {
			return err
		}
	}
	return nil
}

// CountHit records that an entry has saved a transfer.
func (c *Cache) CountHit() { c.metrics.hits.Inc() }

// CountFetch records that an object is read from its origin into the cache.
func (c *Cache) CountFetch() { c.metrics.fetches.Inc() }

// DropDamaged is like Drop, and counts a failure if the entry exists.
func (c *Cache) DropDamaged(key Key) {
	if c == nil {
		return
	}

	if _, found := c.touch(key); found {
		c.metrics.failures.Inc()
		c.Drop(key)
	}
}
