// Package crashlog remembers the panics that an agent has survived, for its metrics and
// its findings.
package crashlog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Part names what has crashed. It is the label of the metric, and an actor's name begins
// with it.
type Part string

// The kinds of actors and connections.
const (
	Node         Part = "node"
	Instance     Part = "instance"
	Storage      Part = "storage"
	Watch        Part = "watch"
	Publisher    Part = "publisher"
	Sweeper      Part = "sweeper"
	Counter      Part = "counter"
	Keeper       Part = "keeper"
	Ingest       Part = "ingest"
	Recorder     Part = "recorder"
	Items        Part = "items"
	Dispatch     Part = "dispatch"
	Assigner     Part = "assigner"
	Mover        Part = "mover"
	CleanUp      Part = "cleanup"
	Members      Part = "members"
	CopyGuard    Part = "copy_guard"
	Copies       Part = "copies"
	Coordinator  Part = "coordinator"
	Consumer     Part = "consumer"
	SharedMemory Part = "shared_memory"
)

// retention is how long a crash is remembered.
const retention = 24 * time.Hour

// Crash is the latest crash of one part.
type Crash struct {
	Part Part
	// Of names the part's cluster or persistent instance, as in "cluster c1". It may be empty.
	Of     string
	At     time.Time
	Reason string
	// Count includes the earlier crashes, back to the first pause of a day.
	Count int
}

type key struct {
	part Part
	name string
}

// Log is safe for concurrent use. A nil Log records nothing.
type Log struct {
	total *prometheus.CounterVec

	mu     sync.Mutex
	latest map[key]Crash // guarded by mu
}

// New returns an empty Log and registers its metric.
func New(reg prometheus.Registerer) (*Log, error) {
	l := &Log{latest: map[key]Crash{}, total: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "framedb_panics_total", Help: "Panics that restarted an actor or closed a connection.",
	}, []string{"part"})}
	for _, part := range []Part{Node, Instance, Storage, Watch, Publisher, Sweeper, Counter, Keeper, Ingest, Recorder, Items, Dispatch, Assigner, Mover, CleanUp, Members, CopyGuard, Consumer, SharedMemory} {
		l.total.WithLabelValues(string(part)) // without a zero, increase() misses the first panic
	}
	return l, reg.Register(l.total)
}

// Record notes that a part has panicked with reason.
func (l *Log) Record(part Part, name string, reason any) {
	if l == nil {
		return
	}
	l.total.WithLabelValues(string(part)).Inc()
	now, k := time.Now(), key{part, name}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expireLocked(now)
	l.latest[k] = Crash{Part: part, Of: name, At: now, Reason: fmt.Sprintf("%.200v", reason), Count: l.latest[k].Count + 1}
}

// Recent returns the crashes of the last day, newest first.
func (l *Log) Recent() []Crash {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expireLocked(time.Now())
	return slices.SortedFunc(maps.Values(l.latest), func(a, b Crash) int { return cmp.Or(b.At.Compare(a.At), cmp.Compare(a.Part, b.Part)) })
}

func (l *Log) expireLocked(now time.Time) {
	maps.DeleteFunc(l.latest, func(_ key, c Crash) bool { return now.Sub(c.At) > retention })
}
