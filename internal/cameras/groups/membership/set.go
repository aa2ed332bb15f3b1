package membership

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// Set has the memberships of one consumer. It has no lock of its own: what concerns all memberships is
// changed with all their locks held. The caller must not let calls of Add and RemoveIf overlap.
type Set struct {
	cfg    Config
	began  time.Time
	claims *claims

	// list is replaced, and never modified. Its order is that of the locks, so it is never sorted.
	list     atomic.Pointer[[]*Membership]
	overdue  atomic.Bool   // the consumer has exceeded AckWithin, and stays outside its group
	arrivals atomic.Uint64 // counts the reads of data
}

// NewSet returns an empty set.
func NewSet(cfg Config) *Set {
	s := &Set{cfg: cfg, began: time.Now(), claims: newClaims(cfg.Spec.Held)}
	s.list.Store(new([]*Membership))

	return s
}

// List returns the memberships. It takes no lock, and the result must not be modified.
func (s *Set) List() []*Membership { return *s.list.Load() }

// On returns the membership on a cluster, or nil.
func (s *Set) On(name wire.ClusterName) *Membership {
	for _, m := range s.List() {
		if m.cluster.Name() == name {
			return m
		}
	}

	return nil
}

func (s *Set) hasOne() bool { return len(s.List()) == 1 }

// hasPeers reports whether the group has another consumer on any of this consumer's clusters.
func (s *Set) hasPeers() bool {
	all := s.Lock()
	defer all.Unlock()

	return slices.ContainsFunc(all.list, func(m *Membership) bool { return m.state.hasPeers })
}

// Add adds a membership, whose Maintain and Loop the caller must run until stop is called. connects
// counts the connections on which the cluster's notifications arrive.
func (s *Set) Add(to *frames.Cluster, connects *atomic.Int64, stop func()) *Membership {
	all := s.Lock()
	defer all.Unlock()

	m := newMembership(s, to, connects, stop)
	list := append(slices.Clone(all.list), m)
	s.list.Store(&list)

	return m
}

// Remove stops a membership and forgets its frames. It does not leave the group in Redis.
func (s *Set) Remove(m *Membership) { s.RemoveIf(m, func() bool { return true }) }

// RemoveIf is Remove if isDone says so, which it calls with the membership's lock held. It returns that answer.
func (s *Set) RemoveIf(m *Membership, isDone func() bool) bool {
	// One that was removed during its own call is locked alone. Taking its lock after the others
	// would deadlock with a Lock that has read the former list.
	all := Locked{set: s, list: []*Membership{m}}
	if slices.Contains(s.List(), m) {
		all.list = s.List()
	}
	all.lock()
	defer all.Unlock()
	if !isDone() {
		return false
	}

	m.stop()
	m.state.end()
	list := slices.DeleteFunc(slices.Clone(s.List()), func(other *Membership) bool { return other == m })
	s.list.Store(&list)
	task.Signal(s.cfg.Ready)

	return true
}

// Lock takes the locks of all memberships, in the order in which they were added.
func (s *Set) Lock() Locked {
	for {
		list := s.list.Load()
		all := Locked{set: s, list: *list}
		all.lock()
		if s.list.Load() == list {
			return all
		}
		all.Unlock() // one was added or removed meanwhile
	}
}

// Locked is a Set whose memberships stand still until Unlock. Its methods make no call and do not block.
// Those about frames are in frames.go, and those that ask the clusters in turns.go and patience.go.
type Locked struct {
	set  *Set
	list []*Membership
}

func (all Locked) lock() {
	for _, m := range all.list {
		m.mu.Lock()
	}
}

// Unlock releases the locks. It must be deferred, because a consumer outlives a panic.
func (all Locked) Unlock() {
	for _, m := range all.list {
		m.mu.Unlock()
	}
}

// Redescribe makes each membership store the consumer's description, and assign the sources again.
func (all Locked) Redescribe() {
	for _, m := range all.list {
		m.state.redescribe()
	}
}

// Expire forgets all frames, and keeps the consumer outside its group until its next Take.
func (all Locked) Expire() {
	all.set.overdue.Store(true)
	for _, m := range all.list {
		m.state.expire()
	}
}
