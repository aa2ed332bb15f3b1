package actors

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/client/wire"
)

// metrics holds the metrics of the actors, and of Redis for clusters that enable them.
type metrics struct {
	records *records
	store   Store

	rounds       *prometheus.CounterVec
	roundSeconds prometheus.Histogram
	restarts     prometheus.Counter
	published    prometheus.Counter
}

var _ prometheus.Collector = (*redisGauges)(nil)

func newMetrics(r *records, store Store) *metrics {
	return &metrics{
		records: r,
		store:   store,
		rounds: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "framedb_reconcile_rounds_total", Help: "Reconciliation rounds by result.",
		}, []string{"result"}),
		roundSeconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "framedb_reconcile_duration_seconds", Help: "Duration of reconciliation rounds.",
			Buckets: []float64{.005, .02, .05, .1, .25, .5, 1, 2.5, 10, 60},
		}),
		restarts: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "framedb_actor_restarts_total", Help: "Actors that crashed and were started again.",
		}),
		published: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "framedb_routing_messages_total", Help: "Routing messages that were published.",
		}),
	}
}

// register registers all collectors with reg, which may be nil.
func (m *metrics) register(reg prometheus.Registerer) (unregister func(), err error) {
	if reg == nil {
		return func() {}, nil
	}
	var done []prometheus.Collector
	unregister = func() {
		for _, c := range done {
			reg.Unregister(c)
		}
	}
	for _, c := range []prometheus.Collector{m.rounds, m.roundSeconds, m.restarts, m.published, &redisGauges{m.records, m.store}} {
		if err := reg.Register(c); err != nil {
			unregister()
			return nil, err
		}
		done = append(done, c)
	}
	return unregister, nil
}

// observer records the rounds of one item.
type observer struct {
	a     *Actors
	actor string
}

var _ memory.Observer = observer{}

// Round implements memory.Observer.
func (o observer) Round(elapsed time.Duration, err error) {
	result := "ok"
	if err != nil {
		result = "error"
	} else {
		o.a.crashes.clear(o.actor)
	}
	o.a.metrics.rounds.WithLabelValues(result).Inc()
	o.a.metrics.roundSeconds.Observe(elapsed.Seconds())
}

// Published implements memory.Observer.
func (o observer) Published(n int) { o.a.metrics.published.Add(float64(n)) }

// UsedMemory returns the bytes that the master of each cluster of this node used when it was last observed.
// A cluster whose master did not answer is missing.
func (a *Actors) UsedMemory() map[wire.ClusterName]int64 {
	used := map[wire.ClusterName]int64{}
	for name, record := range a.records.all() {
		members, _ := record.Seen()
		for _, m := range members {
			if m.Answers() && m.Info.Role == wire.RoleMaster {
				used[name] = max(used[name], m.Info.UsedMemory) // a restarted member is an empty master at first
			}
		}
	}
	return used
}

// redisGauges exports the last observed state of the members of clusters with metrics
// enabled. Collecting does not contact Redis.
type redisGauges struct {
	records *records
	store   Store
}

// gauge is one gauge of a member.
type gauge struct {
	desc *prometheus.Desc
	// value returns the value. ok is false if it is unknown.
	value func(m *memory.Member) (value float64, ok bool)
}

// gauges returns the gauges of the members of one cluster.
func gauges(members []memory.Member) []gauge {
	desc := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc("framedb_redis_"+name, help, []string{"cluster", "framedb_id"}, nil)
	}
	seen := func(value func(i *memory.Info) int64) func(*memory.Member) (float64, bool) {
		return func(m *memory.Member) (float64, bool) { return float64(value(&m.Info)), m.Answers() }
	}
	return []gauge{
		{desc("up", "1 when the member runs and answers."), func(m *memory.Member) (float64, bool) { return boolToFloat(m.Answers()), true }},
		{desc("master", "1 when the member says that it is master."), func(m *memory.Member) (float64, bool) {
			return boolToFloat(m.Info.Role == wire.RoleMaster), m.Answers()
		}},
		{desc("used_memory_bytes", "Memory that Redis uses."), seen(func(i *memory.Info) int64 { return i.UsedMemory })},
		{desc("connected_clients", "Connections of clients."), seen(func(i *memory.Info) int64 { return i.Clients })},
		{desc("keys", "Keys in database 0."), seen(func(i *memory.Info) int64 { return i.Keys })},
		{desc("ops_per_second", "Commands per second, as reported by Redis."), seen(func(i *memory.Info) int64 { return i.OpsPerSecond })},
		{desc("replica_lag_bytes", "Bytes of the master's writes that the replica lacks."), func(m *memory.Member) (float64, bool) {
			lag, known := replicaLag(m, members)
			return float64(lag), known
		}},
	}
}

// replicaLag returns how far a replica is behind. known is false unless it and its master answer.
func replicaLag(replica *memory.Member, members []memory.Member) (bytes int64, known bool) {
	if !replica.Answers() || replica.Info.Role != wire.RoleReplica {
		return 0, false
	}

	for _, m := range members {
		if m.Answers() && replica.Info.Follows == (wire.Endpoint{Host: m.Redis.Host, Port: m.Redis.Port}) {
			return max(m.Info.Offset-replica.Info.Offset, 0), true // the replica may have been asked later
		}
	}
	return 0, false
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// Describe implements prometheus.Collector.
func (g *redisGauges) Describe(ch chan<- *prometheus.Desc) {
	for _, g := range gauges(nil) {
		ch <- g.desc
	}
}

// Collect implements prometheus.Collector.
func (g *redisGauges) Collect(ch chan<- prometheus.Metric) {
	view := g.store.View()
	for name, record := range g.records.all() {
		if row, ok := view.Cluster(name); !ok || !row.EnableMetrics {
			continue
		}
		members, _ := record.Seen()
		for i := range members {
			for _, g := range gauges(members) {
				if value, ok := g.value(&members[i]); ok {
					ch <- prometheus.MustNewConstMetric(g.desc, prometheus.GaugeValue, value, string(name), string(members[i].ID))
				}
			}
		}
	}
}
