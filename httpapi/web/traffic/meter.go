// Package traffic counts the requests for objects and their bytes, by instance, over REST and S3.
//
// It misses direct connections to Redis or a database, the bytes of a file that a program opens
// after a Head, and the agent's own calls for ingestion, recordings, jobs and backups.
package traffic

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// API is the protocol of a request.
type API string

// The values of the label api.
const (
	REST API = "rest"
	S3   API = "s3"
)

// Operation is what a request does, in the same words for both APIs.
type Operation string

// The values of the label operation. Each part of a multipart upload is a Put, and the tar of a
// folder is a GetMany. Other stands for the remaining calls of S3.
const (
	Put     Operation = "put"
	PutMany Operation = "put_many"
	Get     Operation = "get"
	GetMany Operation = "get_many"
	Head    Operation = "head"
	List    Operation = "list"
	Copy    Operation = "copy"
	Delete  Operation = "delete"
	Other   Operation = "other"
)

// instance has the labels that name an instance.
type instance struct {
	id   wire.FrameDBID
	kind wire.Kind
}

// instanceOf returns the instance that a request for id reaches. A member stands for its cluster, because
// the master serves the requests for all members. Unknown IDs share one label, so callers cannot add series.
// The result shares no memory with id, which may be part of a long request line.
func instanceOf(v *state.View, id wire.FrameDBID) instance {
	unknown := instance{"(unknown)", "unknown"}
	if id.Validate() != nil {
		return unknown // the store's indexes take only valid names
	}

	if p, found := v.Persistent(id); found {
		return instance{p.ID, wire.KindStorage}
	}
	if c, found := v.Cluster(wire.ClusterName(id)); found {
		return instance{wire.FrameDBID(c.Name), wire.KindMemory}
	}
	if member, found := v.Instance(id); found {
		return instance{wire.FrameDBID(member.Cluster), wire.KindMemory}
	}
	return unknown
}

// call has the other labels of a Series.
type call struct {
	api       API
	operation Operation
}

// Meter holds the series of one agent. It is safe for concurrent use.
type Meter struct {
	view func() *state.View

	requests, errors, received, sent *prometheus.CounterVec
	seconds                          *prometheus.HistogramVec
	ofStorage, ofOthers              sums

	mu     sync.Mutex
	series map[instance]map[call]*Series // guarded by mu
}

var _ prometheus.Collector = (*Meter)(nil)

// NewMeter returns a Meter without series. view says which instances exist.
func NewMeter(view func() *state.View) *Meter {
	labels := []string{"framedb_id", "kind", "api", "operation"}
	counter := func(name, help string, more ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, append(labels, more...))
	}

	return &Meter{
		view:     view,
		series:   map[instance]map[call]*Series{},
		requests: counter("framedb_instance_requests_total", "Requests for objects that this agent has completed, with or without success."),
		errors:   counter("framedb_instance_errors_total", "Requests for objects that failed, by whose fault: client or server.", "fault"),
		received: counter("framedb_instance_received_bytes_total", "Bytes of uploads that this agent has read."),
		sent:     counter("framedb_instance_sent_bytes_total", "Bytes of downloads that this agent has sent."),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "framedb_instance_request_seconds", Help: "Duration of requests for objects, including the transfer.",
			Buckets: []float64{.0005, .002, .005, .02, .05, .2, 1, 5, 30, 120},
		}, labels),
	}
}

// Series returns the series in which a request counts. id may be any text.
func (m *Meter) Series(id wire.FrameDBID, api API, operation Operation) *Series {
	of, by := instanceOf(m.view(), id), call{api, operation}

	m.mu.Lock()
	defer m.mu.Unlock()
	if s, found := m.series[of][by]; found {
		return s
	}

	if m.series[of] == nil {
		m.dropRemovedLocked() // bounds the memory of an agent that nobody scrapes
		m.series[of] = map[call]*Series{}
	}
	s := m.newSeries(string(of.id), string(of.kind), string(api), string(operation))
	s.sums = &m.ofOthers
	if of.kind == wire.KindStorage {
		s.sums = &m.ofStorage
	}
	m.series[of][by] = s
	return s
}

func (m *Meter) newSeries(labels ...string) *Series {
	return &Series{
		requests:     m.requests.WithLabelValues(labels...),
		clientErrors: m.errors.WithLabelValues(append(labels, "client")...),
		serverErrors: m.errors.WithLabelValues(append(labels, "server")...),
		received:     m.received.WithLabelValues(labels...),
		sent:         m.sent.WithLabelValues(labels...),
		seconds:      m.seconds.WithLabelValues(labels...),
	}
}

func (m *Meter) dropRemovedLocked() {
	v := m.view()
	for of := range m.series {
		if instanceOf(v, of.id) == of {
			continue
		}

		delete(m.series, of)
		for _, vector := range m.vectors() {
			vector.DeletePartialMatch(prometheus.Labels{"framedb_id": string(of.id), "kind": string(of.kind)})
		}
	}
}

func (m *Meter) vectors() []*prometheus.MetricVec {
	return []*prometheus.MetricVec{m.requests.MetricVec, m.errors.MetricVec, m.received.MetricVec, m.sent.MetricVec, m.seconds.MetricVec}
}

// Describe implements prometheus.Collector.
func (m *Meter) Describe(ch chan<- *prometheus.Desc) {
	for _, vector := range m.vectors() {
		vector.Describe(ch)
	}
}

// Collect implements prometheus.Collector. It leaves out the instances that have been removed.
func (m *Meter) Collect(ch chan<- prometheus.Metric) {
	m.mu.Lock()
	m.dropRemovedLocked()
	m.mu.Unlock()

	for _, vector := range m.vectors() {
		vector.Collect(ch)
	}
}
