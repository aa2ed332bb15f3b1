// Package membership ties a consumer to its group on one cluster. DESIGN.md draws the states.
//
// A machine holds the state of a membership and makes its decisions, without calls or a clock. A [Membership]
// has the lock around it, and makes the calls to Redis. A [Set] has the memberships of one consumer,
// and a request works on all of them through [Locked].
package membership

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/framedata"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// Config is the same for all memberships of a consumer. All fields are required.
type Config struct {
	Self    groupstore.Consumer
	Spec    *wire.Consume
	Host    Host
	Sharer  Sharer
	Reader  Reader
	View    func() *state.View
	Buffers *buffers.Pool // gets the buffers of forwarded data back
	Log     *slog.Logger
	// Ready is signaled when a membership has news for the current request.
	Ready chan struct{}
	// Timeout is how long one of several clusters may take to answer before it counts as down.
	Timeout  time.Duration
	Patience Patience
}

// Host is what memberships need from their consumer. Its methods are called concurrently.
// Only RemoveIf may take the lock of a membership.
type Host interface {
	// Names reports whether the consumer may get the frames of a source.
	Names(wire.SourceID) bool
	// Plan describes the consumer's group to a cluster.
	Plan(wire.ClusterName) groupstore.GroupPlan
	// Index returns the index of the view from which the consumer has its sources.
	Index() uint64
	// Description returns what other consumers of the group learn about this one.
	Description() []byte
	// IsOpen reports whether the consumer has made its first joins.
	IsOpen() bool
	// IsRecorded reports whether the group's record tells all clusters that have frames for the consumer.
	IsRecorded() bool

	// HasPassed reports whether ReportPassed has something to tell a cluster.
	HasPassed(*frames.Cluster) bool
	// ReportPassed tells a cluster which ends of runs the program has passed.
	ReportPassed(context.Context, *frames.Cluster) error

	// SourcesHeld says that a cluster holds sources back, because they have moved.
	SourcesHeld()
	// Superseded says that a cluster has a newer session of the consumer.
	Superseded()
	// RemoveIf removes a membership if isDone says so, and reports whether it does. The consumer's
	// sources do not change in between.
	RemoveIf(m *Membership, isDone func() bool) bool
}

// Reader reads the data of frames, as [framedata.Reader] does.
type Reader interface {
	Read(ctx context.Context, from *frames.Cluster, got []groupstore.Delivery) (*framedata.Batch, error)
}

// Target is the copy of a source that a consumer reads, with its subscription. It is never
// modified, and replaced only if it changes.
type Target struct {
	*wire.Mapping
	Subscription groupstore.Subscription
	// Displaced lists the clusters of copies that the group may have read before.
	Displaced []wire.ClusterName
}

// Targets is never modified.
type Targets map[wire.SourceID]*Target

// Membership ties a consumer to its group on one cluster. Each one has its own goroutines, Maintain
// and Loop, so a cluster that is down does not hold up the others. It is safe for concurrent use.
type Membership struct {
	set     *Set
	cluster *frames.Cluster
	store   store
	stop    func() // ends the goroutines

	needsAssign chan struct{}      // signals that the group's sources must be assigned again
	unowned     chan wire.SourceID // sources that have frames and no consumer
	renewal     renewal            // used only by Sync

	// calls is held during the calls that deliver or finish frames, so that the held frames can be
	// compared with the state in Redis. It is taken before mu.
	calls sync.Mutex
	// mu is never held during a call. A …Locked method that takes a context releases it for its calls.
	mu    sync.Mutex
	state *machine // guarded by mu
}

// maxUnowned bounds Membership.unowned. If that is full, all sources are assigned again.
const maxUnowned = 16

func newMembership(set *Set, to *frames.Cluster, connects *atomic.Int64, stop func()) *Membership {
	return &Membership{
		set:         set,
		cluster:     to,
		store:       clusterpool.Groups(to),
		stop:        stop,
		needsAssign: make(chan struct{}, 1),
		unowned:     make(chan wire.SourceID, maxUnowned),
		state:       newMachine(set, to.Name(), connects, time.Now()),
	}
}

// Cluster returns the membership's cluster.
func (m *Membership) Cluster() *frames.Cluster { return m.cluster }

// Want sets the sources that are mapped to the cluster. Nil means that no handover names the cluster
// either. With wake, Maintain takes a change to Redis at once.
func (m *Membership) Want(wanted Targets, wake bool) {
	m.locked(func() { m.state.want(wanted, wake) })
}

// Wake makes Maintain renew the membership now.
func (m *Membership) Wake() { task.Signal(m.state.changed) }

// Down returns why the last call to the cluster failed, or nil, and when the first of the failed calls began.
func (m *Membership) Down() (since time.Time, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	return m.state.downSince, m.state.down
}

// The next three methods take no lock and never block, so a listener's callbacks may call them.

// MarkDue notes that the cluster may have frames.
func (m *Membership) MarkDue() { m.state.markDue() }

// ReceivePush notes a message from the push channel and returns its source.
func (m *Membership) ReceivePush(message string) wire.SourceID {
	return m.state.credit.receive(message)
}

// NoteUnowned has a consumer found for a source. The empty name stands for all sources.
func (m *Membership) NoteUnowned(source wire.SourceID) {
	if source == "" {
		task.Signal(m.needsAssign)
		return
	}

	select {
	case m.unowned <- source:
	default:
		task.Signal(m.needsAssign)
	}
}

// locked calls f with m.mu held, and releases it even if f panics.
func (m *Membership) locked(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

// unlocked releases m.mu, which the caller holds, for a call to the cluster. The state may have changed
// when it returns.
func (m *Membership) unlocked(call func() error) error {
	m.mu.Unlock()
	defer m.mu.Lock()

	return call()
}

// bound adds a timeout to ctx if the consumer uses several clusters, so that a cluster
// that does not answer comes to count as down.
func (m *Membership) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if len(m.set.List()) > 1 {
		return context.WithTimeout(ctx, m.set.cfg.Timeout)
	}
	return ctx, func() {}
}
