package groups

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/actors/framecache"
	"github.com/framedb/framedb/actors/groups/internal/assign"
	"github.com/framedb/framedb/actors/groups/internal/timing"
	"github.com/framedb/framedb/actors/internal/job"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/demand"
	"github.com/framedb/framedb/internal/groupstore"
	"github.com/framedb/framedb/internal/retry"
	"github.com/framedb/framedb/raftstore/state"
)

// Consumer is a consumer that is connected to this agent. Its requests are sequential;
// background goroutines follow the mappings and maintain its memberships.
type Consumer struct {
	hub   *Hub
	spec  wire.Consume
	self  groupstore.Consumer
	began time.Time
	log   *slog.Logger
	times groupTimes
	pace  *demand.Consumer
	// writable lists the sources and patterns to which the consumer may forward; nil for all.
	writable []string

	ctx     context.Context // ends with Close, or when a worker panics
	stop    context.CancelFunc
	workers *job.Group
	opened  chan struct{} // closed when Open has succeeded
	ready   chan struct{} // signals that a membership has news for the current request
	moves   *moves        // keeps the frames of moved sources in order
	sharer  *sharer       // assigns the sources of the group
	witness *witness      // follows the ends of runs
	// readSet is replaced with mu held. Callbacks read it without the lock.
	readSet atomic.Pointer[readSet]
	// superseded is set when a cluster has a newer session of the consumer.
	superseded atomic.Bool

	// mu is never held during a call to a cluster.
	mu          sync.Mutex
	memberships map[wire.ClusterName]*membership // guarded by mu
	held        map[string]heldFrame             // guarded by mu; by frame ID
	claimed     map[string]bool                  // guarded by mu: IDs in spec.Held that are not yet acknowledged or requeued
	fetched     []fetchedFrame                   // guarded by mu: the held frames that wait for an answer to the program
	lent        map[string]*framecache.Loan      // guarded by mu; by frame ID: what the program sees in shared memory
	exclusive   string                           // guarded by mu: the ID of the latest frame that was on its last delivery
	overdue     bool                             // guarded by mu: the consumer exceeded AckWithin and has left its group

	idle  idleState
	sizes sizeNotes

	// Used only by the goroutine that answers requests:
	largest  int                      // bytes of the largest frame so far
	answered time.Time                // when the last Take returned
	worked   time.Duration            // how long the program took before its last Take
	prepared map[wire.SourceID]uint64 // the CreateIndex of each target whose recording it has prepared
}

// readSet says what a consumer reads, as of one view. It is never modified.
type readSet struct {
	index   uint64
	named   assign.Selection
	targets targets
	record  *state.Group // nil if the group has none
}

type heldFrame struct {
	membership *membership
	groupstore.Delivery
	since  time.Time
	unsent bool   // the program does not have it yet
	shown  string // see noteShown
}

// delivery is a frame that Redis has assigned to the consumer, before its data is read.
type delivery struct {
	groupstore.Delivery
	membership *membership
}

func (d *delivery) id() string { return groupstore.ID(&d.Delivery) }

// Open connects a consumer. When Open returns, the consumer's group exists and gets every
// frame that is written from then on. If only some of the consumer's clusters are
// reachable, notes in the result name the others, which are joined later.
//
// Errors: ErrInvalidArgument, ErrNotFound (a source has no mapping), ErrConflict (a source
// has no groups, or other consumers use the group with different settings),
// ErrUnavailable. See mustWait for those that pass.
func (h *Hub) Open(ctx context.Context, in wire.Consume) (*Consumer, wire.Consuming, error) {
	if err := in.Validate(); err != nil {
		return nil, wire.Consuming{}, err
	}
	h.catchUp(ctx, &in)

	c, answer, err := h.open(ctx, in, false)
	if isSettingRefused(err) && !groupOf(&in).Anonymous() && (in.Resumed || h.cfg.View().HasFleet()) {
		// Redis has settings that the record lacks, as when they were made without a leader.
		c, answer, err = h.open(ctx, in, true)
		if isSettingRefused(err) { // another consumer has just begun
			err = waitError{err}
		}
	}
	return c, answer, err
}

// open makes one attempt. With askRedis, it does not rely on the settings in the group's record.
func (h *Hub) open(ctx context.Context, in wire.Consume, askRedis bool) (*Consumer, wire.Consuming, error) {
	m := newMatcher(h.cfg.Node, &in)
	notes, err := m.check(h.cfg.View())
	if err != nil && !in.Resumed {
		return nil, wire.Consuming{}, err
	}
	isNew := !covers(recordOf(h.cfg.View(), &in), &in)
	kept, err := h.settle(ctx, &in, askRedis)
	if err != nil {
		return nil, wire.Consuming{}, err
	}
	if err := h.admitStage(ctx, &in); err != nil {
		if in.Resumed && errors.Is(err, wire.ErrConflict) { // its group has changed, and may change back
			err = waitError{err}
		}
		return nil, wire.Consuming{}, err
	}
	if err := h.recordFirst(ctx, &in); err != nil {
		return nil, wire.Consuming{}, err
	}
	waits := h.reroute(ctx, &in)
	view := h.cfg.View()
	if len(waits) == 0 {
		waits = skippedNotes(&in, recordOf(view, &in))
	}
	notes = slices.Concat(notes, kept, overridden(&in, recordOf(view, &in)), waits)
	c := h.newConsumer(in)
	defer func() {
		if !c.isOpen() { // after an error or a panic
			c.Close(in.Resumed)
		}
	}()
	m.isMember = c.hasMembership
	m.advance(view)
	if err := c.syncMemberships(view, m); err != nil {
		return nil, wire.Consuming{}, err
	}
	unreachable, err := c.joinAll(ctx)
	if err != nil {
		return nil, wire.Consuming{}, err
	}
	c.sharer.shareIfDue(ctx)
	if isNew && !c.self.Group.Anonymous() {
		c.reportReturn(ctx, view)
	}
	notes, sources := append(notes, unreachable...), len(m.targets)
	if in.Last > c.spec.KeepLast {
		notes = append(notes, fmt.Sprintf("last is %d, but keep_last is %d: the next new frame drops the earlier ones; raise keep_last", in.Last, c.spec.KeepLast))
	}
	close(c.opened)
	c.workers.Go(func() { c.followMappings(view, m) })
	c.workers.Go(func() { c.moves.run(c.ctx) })
	c.workers.Go(func() { c.sharer.run(c.ctx) })
	c.workers.Go(func() { c.witness.run(c.ctx) })
	if !c.self.Group.Anonymous() {
		c.workers.Go(func() { c.keepRecorded(isNew) })
	}
	if in.Forward {
		c.workers.Go(c.keepRouted)
	}
	if in.AckWithin > 0 {
		c.workers.Go(c.watchAcks)
	}
	return c, wire.Consuming{Group: in.Group, Sources: sources, KeepLast: c.spec.KeepLast, Notes: notes, Movable: true, Forward: in.Forward, Data: in.Forward}, nil
}

// groupOf returns the name that a consumer's group has in Redis.
func groupOf(in *wire.Consume) wire.GroupName {
	if in.Group == "" || in.Transient {
		return "~" + cmp.Or(in.Group, wire.GroupName(in.Consumer))
	}
	return in.Group
}

func (h *Hub) newConsumer(in wire.Consume) *Consumer {
	in.KeepLast = max(in.KeepLast, 1)
	group := groupOf(&in)
	c := &Consumer{
		hub: h, spec: in, self: groupstore.Consumer{Group: group, ID: in.Consumer, Session: rand.Text()}, began: time.Now(),
		log:    h.cfg.Logger.With("group", group, "consumer", in.Consumer),
		opened: make(chan struct{}), ready: make(chan struct{}, 1),
		memberships: map[wire.ClusterName]*membership{}, held: map[string]heldFrame{}, claimed: map[string]bool{}, lent: map[string]*framecache.Loan{},
		prepared: map[wire.SourceID]uint64{},
	}
	c.moves = newMoves(h, &c.spec, c)
	c.witness = newWitness(h, c.self, c.spec.Sources, c.ready, c)
	c.sharer = newSharer(c)
	c.pace = h.cfg.Demand.Add(c.self.Session)
	c.times = h.metrics.timesOf(group)
	for _, id := range in.Held {
		c.claimed[id] = true
	}
	c.ctx, c.stop = context.WithCancel(h.ctx)
	c.workers = job.WithCancel(c.stop)
	h.metrics.consumers.Inc()
	return c
}

// joinAll joins the group on all clusters at once, and returns notes about those that
// cannot be reached.
func (c *Consumer) joinAll(ctx context.Context) (notes []string, err error) {
	memberships := c.all()
	errs := make([]error, len(memberships))
	var joining job.Group
	for i, m := range memberships {
		joining.Go(func() { errs[i] = c.sync(ctx, m) })
	}
	joining.Wait()
	for i, err := range errs {
		if err == nil {
			continue
		}
		notes = append(notes, fmt.Sprintf("cluster %s is unreachable; its sources are added when it recovers: %v", memberships[i].cluster.Name(), err))
		if errors.Is(err, wire.ErrConflict) || len(notes) == len(memberships) {
			return nil, err
		}
	}
	return notes, nil
}

// followMappings adjusts the memberships whenever the mappings or the group's record change.
func (c *Consumer) followMappings(view *state.View, m *matcher) {
	for failed := false; failed || view.Changed(c.ctx) == nil; {
		view = c.hub.cfg.View()
		pause := timing.ReplanAfter
		if m.advance(view) || failed {
			if m.record != nil && m.record.Forward != c.spec.Forward {
				c.stop() // the consumer learns the reason when it reconnects
				return
			}
			err := c.syncMemberships(view, m)
			if !failed {
				c.warn("cannot follow the sources' mappings", err)
			}
			failed, pause = err != nil, timing.MinMappingInterval
		}
		if !retry.Sleep(c.ctx, pause) {
			return
		}
	}
}

// syncMemberships tells each membership which sources are mapped to its cluster, and adds missing memberships.
func (c *Consumer) syncMemberships(v *state.View, m *matcher) error {
	wanted := map[wire.ClusterName]targets{}
	for _, name := range m.formerClusters() {
		wanted[name] = targets{}
	}
	for source, t := range m.targets {
		if wanted[t.Cluster] == nil {
			wanted[t.Cluster] = targets{}
		}
		wanted[t.Cluster][source] = t
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.readSet.Swap(&readSet{index: v.Index(), named: assign.Selection{Sources: c.spec.Sources, Except: maps.Clone(m.except)}, targets: m.targets, record: m.record})
	renamed := before != nil && !maps.Equal(before.named.Except, m.except)
	var errs []error
	for name := range wanted {
		errs = append(errs, c.addMembershipLocked(v, name))
	}
	for name, m := range c.memberships {
		if !isOpen(v, name) {
			c.removeMembershipLocked(m)
			continue
		}
		isVacated := wanted[name] == nil && m.wanted != nil // its last handover has ended
		if before != nil && (!m.member || isVacated || !maps.Equal(wanted[name], m.wanted)) {
			job.Signal(m.changed)
		}
		if m.wanted = wanted[name]; renamed {
			m.redescribeLocked()
		}
	}
	return errors.Join(errs...)
}

func (c *Consumer) hasMembership(name wire.ClusterName) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.memberships[name] != nil
}

func (c *Consumer) all() []*membership {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.memberships))
}

// joinedClusters returns the clusters on which the consumer has a membership.
func (c *Consumer) joinedClusters() []*frames.Cluster {
	var clusters []*frames.Cluster
	for _, m := range c.all() {
		clusters = append(clusters, m.cluster)
	}

	return clusters
}

// downClusters returns the joined clusters whose last call has failed.
func (c *Consumer) downClusters() map[wire.ClusterName]bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	down := map[wire.ClusterName]bool{}
	for name, m := range c.memberships {
		if m.down != nil {
			down[name] = true
		}
	}

	return down
}

// currentTargets returns the copies of sources that the consumer reads now. It takes no lock.
func (c *Consumer) currentTargets() targets {
	return c.readSet.Load().targets
}

// Close disconnects the consumer and passes its frames to the rest of its group. If resumable
// is true, the frames are passed on only if the consumer does not reconnect within a
// minute.
func (c *Consumer) Close(resumable bool) {
	c.stop()
	c.hub.contain(c.workers.Wait)
	c.hub.metrics.consumers.Dec()
	c.hub.cfg.Demand.Remove(c.self.Session)
	c.locked(c.releaseUnsentLocked)
	var leaving job.Group
	for _, m := range c.all() {
		if !m.member {
			continue
		}
		leaving.Go(func() {
			ctx, cancel := context.WithTimeout(c.hub.ctx, c.hub.clusterTimeout)
			defer cancel()
			var err error
			switch {
			case c.superseded.Load(): // the newer session may be about to take over on this cluster
				err = c.sendLastUpdates(ctx, m)
			case resumable:
				err = c.suspend(ctx, m)
			default:
				err = c.depart(ctx, m)
			}
			if err != nil && !errors.Is(err, groupstore.ErrSuperseded) {
				c.log.Warn("cannot update the group on disconnect; the consumer's frames are redelivered when it expires", "within", timing.ConsumerTTL, "err", err)
			}
		})
	}
	c.hub.contain(leaving.Wait)
	c.hub.contain(func() { c.sharer.shareIfDue(c.hub.ctx) })
}

func (c *Consumer) warn(msg string, err error) {
	if err != nil && c.ctx.Err() == nil {
		c.log.Warn(msg, "err", err)
	}
}
