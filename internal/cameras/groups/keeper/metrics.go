package keeper

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/locality"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// ObserveInterval is the refresh interval of the groups' metrics.
const ObserveInterval = 5 * time.Second

// groupMetrics exports the Keeper's latest view of one cluster's named groups. Private
// groups are omitted, because each has a new name.
type groupMetrics struct {
	summed bool // each group has one set of series, without the label source

	lag, age, pending, pendingAge, newest, frames, redelivered, outOfOrder *prometheus.Desc

	announces, sourceAnnounced, sourceNewest, remoteSources *prometheus.Desc
	announced                                               atomic.Int64

	mu      sync.Mutex
	at      time.Time                                // guarded by mu; when the cluster was asked
	groups  map[wire.GroupName]groupstore.GroupState // guarded by mu; never modified
	ends    groupstore.RunEnds                       // guarded by mu; never modified
	remote  map[wire.GroupName]int                   // guarded by mu; never modified
	sources []groupstore.SourceState                 // guarded by mu; never modified
}

func newGroupMetrics(cluster wire.ClusterName, summed bool) *groupMetrics {
	subject := []string{"group", "source"}
	if summed {
		subject = subject[:1]
	}
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("framedb_group_"+name, help, slices.Concat(subject, labels), prometheus.Labels{"cluster": string(cluster)})
	}
	return &groupMetrics{
		summed: summed,
		announces: prometheus.NewDesc("framedb_group_announced_total",
			"Frames that the agent announced to consumer groups, because their writer only stored them.", nil, prometheus.Labels{"cluster": string(cluster)}),
		sourceAnnounced: prometheus.NewDesc("framedb_group_source_announced_total",
			"Frames of the source that were announced, by their writer or by the agent.", []string{"source", "by"}, prometheus.Labels{"cluster": string(cluster)}),
		sourceNewest: prometheus.NewDesc("framedb_group_source_last_frame_seconds",
			"Age of the source's newest frame, also while no group reads it. Absent after the end of a run.", []string{"source"}, prometheus.Labels{"cluster": string(cluster)}),
		remoteSources: prometheus.NewDesc("framedb_group_remote_sources",
			"Sources whose consumer is on another node than their pixels.", []string{"group"}, prometheus.Labels{"cluster": string(cluster)}),
		lag:         desc("lag_frames", "Frames that wait for the group."),
		age:         desc("lag_seconds", "Age of the oldest frame that waits for the group."),
		pending:     desc("pending_frames", "Frames that were delivered to the group and are not yet acknowledged."),
		pendingAge:  desc("pending_seconds", "How long a consumer has held unacknowledged frames."),
		newest:      desc("last_frame_seconds", "Age of the source's newest frame: high for a camera that went silent. Absent after the end of a run."),
		frames:      desc("frames_total", "Frames that the group has finished, by outcome.", "outcome"),
		redelivered: desc("redelivered_total", "Frames that were redelivered to the group."),
		outOfOrder:  desc("out_of_order_total", "Frames that a stage with spread has handed on after a newer one. Absent until the group has forwarded a frame."),
	}
}

// Describe implements prometheus.Collector.
func (m *groupMetrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{m.announces, m.sourceAnnounced, m.sourceNewest, m.remoteSources, m.lag, m.age, m.pending, m.pendingAge, m.newest, m.frames, m.redelivered, m.outOfOrder} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *groupMetrics) Collect(ch chan<- prometheus.Metric) {
	ch <- prometheus.MustNewConstMetric(m.announces, prometheus.CounterValue, float64(m.announced.Load()))
	m.mu.Lock()
	groups, sources, ends, remote := m.groups, m.sources, m.ends, m.remote
	age := m.ageLocked()
	m.mu.Unlock()
	for _, s := range sources {
		ch <- prometheus.MustNewConstMetric(m.sourceAnnounced, prometheus.CounterValue, float64(s.ByWriter), string(s.Source), "writer")
		ch <- prometheus.MustNewConstMetric(m.sourceAnnounced, prometheus.CounterValue, float64(s.ByAgent), string(s.Source), "agent")
		if !s.Newest.IsZero() && !ends.Ended(s.Source, s.Newest) {
			ch <- prometheus.MustNewConstMetric(m.sourceNewest, prometheus.GaugeValue, age(s.Newest), string(s.Source))
		}
	}
	for name, state := range groups {
		if name.Anonymous() {
			continue
		}
		if n, counted := remote[name]; counted {
			ch <- prometheus.MustNewConstMetric(m.remoteSources, prometheus.GaugeValue, float64(n), string(name))
		}
		read := slices.Clone(state.Sources)
		for i, s := range read {
			if ends.Ended(s.Source, s.Newest) { // it is not silent
				read[i].Newest = time.Time{}
			}
		}
		if m.summed {
			m.collect(ch, sum(read), age, string(name))
			continue
		}
		for _, s := range read {
			m.collect(ch, s, age, string(name), string(s.Source))
		}
	}
}

// sum adds the counts of a group's sources. Of their times, it keeps the earliest.
func sum(sources []groupstore.GroupSource) (all groupstore.GroupSource) {
	earliest := func(a, b time.Time) time.Time {
		if a.IsZero() || !b.IsZero() && b.Before(a) {
			return b
		}
		return a
	}
	for _, s := range sources {
		all = groupstore.GroupSource{
			Waiting: all.Waiting + s.Waiting, Pending: all.Pending + s.Pending, Redelivered: all.Redelivered + s.Redelivered,
			Acknowledged: all.Acknowledged + s.Acknowledged, Dropped: all.Dropped + s.Dropped, Failed: all.Failed + s.Failed,
			Lost: all.Lost + s.Lost, WithoutSize: all.WithoutSize + s.WithoutSize,
			Forwarded: all.Forwarded + s.Forwarded, OutOfOrder: all.OutOfOrder + s.OutOfOrder,
			Oldest: earliest(all.Oldest, s.Oldest), PendingSince: earliest(all.PendingSince, s.PendingSince), Newest: earliest(all.Newest, s.Newest),
		}
	}
	return all
}

func (m *groupMetrics) collect(ch chan<- prometheus.Metric, s groupstore.GroupSource, age func(time.Time) float64, labels ...string) {
	gauge := func(d *prometheus.Desc, v float64) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	gauge(m.lag, float64(s.Waiting))
	gauge(m.age, age(s.Oldest))
	gauge(m.pending, float64(s.Pending))
	gauge(m.pendingAge, age(s.PendingSince))
	if !s.Newest.IsZero() {
		gauge(m.newest, age(s.Newest))
	}
	ch <- prometheus.MustNewConstMetric(m.redelivered, prometheus.CounterValue, float64(s.Redelivered), labels...)
	if s.Forwarded > 0 {
		ch <- prometheus.MustNewConstMetric(m.outOfOrder, prometheus.CounterValue, float64(s.OutOfOrder), labels...)
	}
	for outcome, n := range map[string]int64{
		"acknowledged": s.Acknowledged, "dropped": s.Dropped, "failed": s.Failed, "lost": s.Lost, "without_size": s.WithoutSize,
	} {
		ch <- prometheus.MustNewConstMetric(m.frames, prometheus.CounterValue, float64(n), append(labels, outcome)...)
	}
}

func (m *groupMetrics) set(groups map[wire.GroupName]groupstore.GroupState, sources []groupstore.SourceState, ends groupstore.RunEnds) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.groups, m.sources, m.ends, m.at = groups, sources, ends, time.Now()
}

// countRemote notes how many of a cluster's sources each group reads on another node.
func (m *groupMetrics) countRemote(v *state.View, name wire.ClusterName, groups map[wire.GroupName]groupstore.GroupState) {
	cluster, exists := v.Cluster(name)
	if !exists {
		return
	}
	remote := map[wire.GroupName]int{}
	for group, s := range groups {
		remote[group] = len(locality.Remote(v, cluster, s))
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.remote = remote
}

// ageLocked returns a function that computes ages in seconds as of the last query of the
// cluster. Ages computed as of the scrape would be too high by the time since that query.
func (m *groupMetrics) ageLocked() func(time.Time) float64 {
	at := m.at
	return func(t time.Time) float64 {
		if t.IsZero() {
			return 0
		}
		return max(0, at.Sub(t).Seconds())
	}
}
