package groups

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/demand"
	"github.com/framedb/framedb/internal/cameras/groups/assign"
	"github.com/framedb/framedb/internal/cameras/groups/framedata"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/memory/groupstore"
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
	workers *task.Group
	opened  chan struct{} // closed when Open has succeeded
	ready   chan struct{} // signals that a membership has news for the current request
	moves   *moves        // keeps the frames of moved sources in order
	sharer  *sharer       // assigns the sources of the group
	witness *witness      // follows the ends of runs
	// readSet is replaced with mu held. Callbacks read it without the lock.
	readSet atomic.Pointer[readSet]
	// superseded is set when a cluster has a newer session of the consumer.
	superseded atomic.Bool

	memberships *membership.Set   // one for each cluster; they have the frames that the consumer holds
	reader      *framedata.Reader // reads their data

	// mu is held while memberships are added or removed, and is taken before their locks. A frame's
	// way to the program does not need it.
	mu   sync.Mutex
	idle idleState

	// Used only by the goroutine that answers requests:
	exclusive string                   // the ID of the latest frame that was on its last delivery
	largest   int                      // bytes of the largest frame so far
	answered  time.Time                // when the last Take returned
	worked    time.Duration            // how long the program took before its last Take
	prepared  map[wire.SourceID]uint64 // the CreateIndex of each target whose recording it has prepared
}

// readSet says what a consumer reads, as of one view. It is never modified.
type readSet struct {
	index   uint64
	named   assign.Selection
	targets targets
	record  *state.Group // nil if the group has none
}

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
	if isSettingRefused(err) && !groupOf(&in).Anonymous() {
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
		prepared: map[wire.SourceID]uint64{},
	}
	c.moves = newMoves(h, &c.spec, c)
	c.witness = newWitness(h, c.self, c.spec.Sources, c.ready, c)
	c.sharer = newSharer(c)
	c.pace = h.cfg.Demand.Add(c.self.Session)
	c.times = h.metrics.timesOf(group)
	c.reader = &framedata.Reader{Spec: &c.spec, Memory: h.cfg.Memory, ReadLocal: h.cfg.ReadLocal}
	c.memberships = membership.NewSet(membership.Config{
		Self: c.self, Spec: &c.spec, Host: host{c}, Sharer: c.sharer, Reader: c.reader, View: h.cfg.View,
		Buffers: &h.buffers, Log: c.log, Ready: c.ready, Timeout: h.clusterTimeout, Patience: h.patience,
	})
	c.ctx, c.stop = context.WithCancel(h.ctx)
	c.workers = task.WithCancel(c.stop)
	h.metrics.consumers.Inc()
	return c
}

func (c *Consumer) isOpen() bool {
	select {
	case <-c.opened:
		return true
	default:
		return false
	}
}

// names reports whether the consumer may get the frames of a source.
func (c *Consumer) names(source wire.SourceID) bool {
	r := c.readSet.Load()
	return r.targets[source] != nil || r.named.Has(source)
}

// groupPlan describes the consumer's group to a cluster.
func (c *Consumer) groupPlan(cluster wire.ClusterName) (g groupstore.GroupPlan) {
	if record := c.readSet.Load().record; record != nil {
		g = plan.Group(record, cluster)
	}
	if !g.Permanent && g.Revised == 0 {
		g.KeepLast, g.Spread = c.spec.KeepLast, c.spec.Spread
	}
	return g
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
	c.locked(membership.Locked.ReleaseUnsent)
	var leaving task.Group
	for _, m := range c.memberships.List() {
		if !m.IsMember() {
			continue
		}
		leaving.Go(func() {
			ctx, cancel := context.WithTimeout(c.hub.ctx, c.hub.clusterTimeout)
			defer cancel()
			var err error
			switch {
			case c.superseded.Load(): // the newer session may be about to take over on this cluster
				err = m.SendLastUpdates(ctx)
			case resumable:
				err = m.Suspend(ctx)
			default:
				err = m.Leave(ctx)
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
