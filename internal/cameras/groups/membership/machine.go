package membership

import (
	"context"
	"errors"
	"maps"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// standing says whether the consumer is in its group on a cluster.
type standing string

const (
	outside standing = "outside" // it has not joined yet, or has left
	joined  standing = "joined"
	// expired means that the consumer has exceeded AckWithin, and has to leave.
	expired standing = "expired"
	// expiredOutside is expired for one that was outside. It leaves too, because a join may be under way.
	expiredOutside standing = "expired outside"
)

// machine is the state of a membership. Its methods make no call and read no clock: they are told what has
// happened, and signal the goroutine that has work. Membership.mu guards all but the channels and atomics.
type machine struct {
	set      *Set
	cluster  wire.ClusterName
	connects *atomic.Int64 // counts the connections to the cluster; each may lead to another master

	changed chan struct{} // signals that Sync should run
	work    chan struct{} // signals that fetch or flushing is set

	// The place in the group (this file):
	standing    standing
	wanted      Targets // the sources that are mapped here
	redescribed bool    // the consumer's description has changed in a way that moves sources
	hasPeers    bool    // the group has other consumers here

	// The cluster's health (this file):
	down         error     // why the last call to the cluster failed
	downSince    time.Time // when the first of the failed calls began
	uncertain    bool      // Redis may think that the consumer holds more than it does
	reconciledAt int64     // connects at the last reconciliation

	// The frames (held.go), and what Redis has yet to learn about them (updates.go):
	held     map[string]Held // by frame ID
	fetched  []Fetched       // the held frames that wait for an answer to the program
	acks     []groupstore.Mark
	returns  map[groupstore.Mark]groupstore.Return
	forwards []*Forwarding
	times    groupstore.Times // of the frames that were finished since the last report

	// The work of the loop (fetch.go):
	fetch     *Fetch        // the request for frames that is not complete yet
	flushing  bool          // the updates are to be sent
	busySince time.Time     // since when that work has been waiting for an answer
	latency   time.Duration // a moving average of how long the work takes
	failure   error         // of the last work, unless that preceded the program's current request
	credit    credit

	// When to ask for frames (turns.go):
	due       atomic.Bool // the cluster may have frames for the consumer
	asked     time.Time   // when the last fetch began
	askAt     time.Time   // when to ask for the frames of paused sources; zero if none wait
	exhausted bool        // the cluster had no frame when the current Take had stopped waiting
	starved   bool        // its last frames went back because they came too late
}

func newMachine(set *Set, cluster wire.ClusterName, connects *atomic.Int64, now time.Time) *machine {
	return &machine{
		set:      set,
		cluster:  cluster,
		connects: connects,
		changed:  make(chan struct{}, 1),
		work:     make(chan struct{}, 1),
		standing: outside,
		held:     map[string]Held{},
		returns:  map[groupstore.Mark]groupstore.Return{},
		times:    groupstore.NewTimes(now),
	}
}

func (s *machine) isMember() bool  { return s.standing == joined || s.standing == expired }
func (s *machine) mustLeave() bool { return s.standing == expired || s.standing == expiredOutside }

// mayCall reports whether the loop may get work. One of several clusters gets none while it is down.
func (s *machine) mayCall() bool {
	return s.isMember() && (s.down == nil || s.set.hasOne())
}

func (s *machine) want(wanted Targets, wake bool) {
	isVacated := wanted == nil && s.wanted != nil // its last handover has ended
	if wake && (!s.isMember() || isVacated || !maps.Equal(wanted, s.wanted)) {
		task.Signal(s.changed)
	}
	s.wanted = wanted
}

// redescribe has the consumer's new description stored, and the sources assigned again.
func (s *machine) redescribe() {
	s.redescribed = true
	task.Signal(s.changed)
}

// enter notes a join. Before the first one, Redis may have given frames to an earlier session.
func (s *machine) enter(j groupstore.Joined, first bool) {
	if s.mustLeave() {
		s.standing = expired
	} else {
		s.standing = joined
	}
	s.hasPeers = j.Consumers > 1
	s.uncertain = s.uncertain || first
}

// expire forgets the frames of a consumer that has exceeded AckWithin, and makes Sync leave the group.
func (s *machine) expire() {
	s.releaseUnsent()
	clear(s.held)
	s.credit.revoke()

	if s.isMember() {
		s.standing = expired
	} else {
		s.standing = expiredOutside
	}
	task.Signal(s.changed)
}

// leave notes that the consumer has left its group.
func (s *machine) leave() { s.standing = outside }

// end gives up all frames of a membership that is removed.
func (s *machine) end() {
	s.abandonFetch()
	s.credit.revoke()
	clear(s.held)
	s.pruneFetched()
}

// isVacant reports whether the consumer has neither sources nor frames on the cluster.
func (s *machine) isVacant() bool {
	return s.wanted == nil && !s.hasUpdates() && len(s.held) == 0
}

// fail records a failed call to the cluster and returns the error for the consumer. Requests
// skip the membership until a Sync succeeds.
func (s *machine) fail(err error, began time.Time) error {
	if errors.Is(err, context.DeadlineExceeded) {
		err = wire.Errorf(wire.CodeUnavailable, "cluster %s does not answer", s.cluster)
	}
	if s.down == nil {
		s.downSince = began
	}

	s.down, s.uncertain = err, true
	s.credit.revoke()
	task.Signal(s.changed)

	return err
}

// checkMaster raises doubt after a new connection, because a new master may not know of
// the last acknowledgements.
func (s *machine) checkMaster() {
	if connects := s.connects.Load(); connects != s.reconciledAt {
		s.uncertain, s.reconciledAt = true, connects
	}
}

// synced notes a successful Sync. routine says that only the renewal was due, and overdue that the
// consumer has stayed outside its group.
func (s *machine) synced(routine, overdue bool, now time.Time) {
	// Asking again makes up for a lost push, which a recent request has done already.
	if !overdue && (!routine || s.down != nil || s.credit.isOld(now)) {
		s.markDue()
	}
	s.down = nil

	// The program may not ask for long. Meanwhile, a new master may have a credit that the former one
	// had spent, and a cluster that was down lacks its updates.
	if !s.asked.IsZero() && s.fetch == nil && !s.credit.isOut() {
		s.checkMaster()
		s.releaseStale(now)
		s.flush(now)
	}
}
