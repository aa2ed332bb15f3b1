package groups

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"time"

	"github.com/framedb/framedb/actors/groups/internal/assign"
	"github.com/framedb/framedb/actors/groups/internal/plan"
	"github.com/framedb/framedb/actors/groups/internal/timing"
	"github.com/framedb/framedb/actors/internal/job"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/clusterpool"
	"github.com/framedb/framedb/internal/groupstore"
	"github.com/framedb/framedb/internal/retry"
	"github.com/framedb/framedb/raftstore/state"
)

// membership ties a consumer to its group on one cluster. Each one has its own
// goroutines, so a cluster that is down does not hold up the others.
type membership struct {
	cluster     *frames.Cluster
	listener    *listener
	stop        context.CancelFunc
	changed     chan struct{}      // signals that sync should run
	needsAssign chan struct{}      // signals that the group's sources must be assigned again
	unowned     chan wire.SourceID // sources that have frames and no consumer
	credit      credit
	loopState

	// Guarded by Consumer.mu:
	wanted       targets                               // the sources that are mapped here
	member       bool                                  // the consumer has joined
	expired      bool                                  // the consumer has to leave; see expireIfOverdue
	down         error                                 // why the last call to the cluster failed
	acks         []groupstore.Mark                     // acknowledged by the consumer, and not yet in Redis
	returns      map[groupstore.Mark]groupstore.Return // returned by the consumer, and not yet in Redis
	forwards     []*forwarding                         // handed on by the consumer, and not yet in Redis
	downSince    time.Time                             // when the first of the failed calls began
	redescribed  bool                                  // the consumer's description has changed in a way that moves sources
	hasPeers     bool                                  // the group has other consumers here
	times        groupstore.Times                      // of the frames that were acknowledged since the last report
	uncertain    bool                                  // Redis may think that the consumer holds more than it does
	reconciledAt int64                                 // the listener's connects at the last reconciliation

	// Used only by sync:
	claims      []wire.SourceID // sources that may need a consumer
	routine     bool            // only the renewal is due
	rebalance   bool            // all sources must be assigned again
	joined      targets         // the value of wanted last stored in Redis; nil if unknown
	revised     uint64          // the GroupPlan.Revised last stored in Redis
	incarnation string          // identifies this incarnation of the group
	shared      sharedAt        // when the consumer last had the sources shared
	synced      int64           // the listener's connects at the last sync
}

// maxUnowned bounds membership.unowned. If that is full, all sources are assigned again.
const maxUnowned = 16

// addMembershipLocked makes sure that the consumer has a membership on a cluster.
func (c *Consumer) addMembershipLocked(v *state.View, name wire.ClusterName) error {
	to, err := c.hub.cfg.Path(v, name)
	if err != nil {
		return err
	}
	if m := c.memberships[name]; m != nil {
		if m.cluster == to {
			return nil
		}
		c.removeMembershipLocked(m) // the cluster was removed and made again
	}
	ctx, stop := context.WithCancel(c.ctx)
	m := &membership{cluster: to, listener: c.hub.listen(to), stop: stop, returns: map[groupstore.Mark]groupstore.Return{}, changed: make(chan struct{}, 1), needsAssign: make(chan struct{}, 1)}
	m.unowned = make(chan wire.SourceID, maxUnowned)
	m.work = make(chan struct{}, 1)
	m.times = groupstore.NewTimes(time.Now())
	c.memberships[name] = m
	c.workers.Go(func() { c.maintain(ctx, m) })
	c.workers.Go(func() { c.runLoop(ctx, m) })
	return nil
}

// joinCluster joins the group on a cluster, even if none of the consumer's sources is mapped to it.
func (c *Consumer) joinCluster(name wire.ClusterName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if v := c.hub.cfg.View(); c.memberships[name] == nil && isOpen(v, name) && c.addMembershipLocked(v, name) == nil {
		job.Signal(c.memberships[name].changed)
	}
}

func (c *Consumer) removeMembershipLocked(m *membership) {
	m.stop()
	m.abandonFetchLocked()
	m.credit.revokeLocked()
	maps.DeleteFunc(c.memberships, func(_ wire.ClusterName, other *membership) bool { return other == m })
	maps.DeleteFunc(c.held, func(_ string, h heldFrame) bool { return h.membership == m })
	c.pruneFetchedLocked()
	job.Signal(c.ready)
}

// redescribeLocked has the consumer's new description stored, and the sources assigned again.
func (m *membership) redescribeLocked() {
	m.redescribed = true
	job.Signal(m.changed)
}

// maintain is the goroutine that keeps a membership in Redis.
func (c *Consumer) maintain(ctx context.Context, m *membership) {
	defer c.hub.unlisten(m.listener)
	select {
	case <-c.opened:
	case <-ctx.Done():
		return
	}
	c.subscribe(m)
	defer m.listener.unsubscribe(c.hub.ctx, m)
	tick := time.NewTicker(timing.Renewal)
	defer tick.Stop()
	for failed := false; ctx.Err() == nil; {
		m.routine = false
		renewing := false
		select {
		case <-ctx.Done():
			return
		case <-m.needsAssign:
			m.rebalance = true
		case source := <-m.unowned:
			m.claims = append(m.claims, source)
		case <-m.changed:
		case <-tick.C:
			m.routine, renewing = !failed, true
		}
		// Close waits for this call instead of canceling it, because a canceled join could reach
		// Redis after the consumer has left its group.
		bounded, cancel := context.WithTimeout(c.hub.ctx, c.hub.clusterTimeout)
		err := c.sync(bounded, m)
		if err == nil && renewing {
			c.reportTimes(bounded, m)
		}
		cancel()
		if !failed {
			c.warn("cannot renew the consumer; retrying", err)
		}
		if failed = err != nil; failed && retry.Sleep(ctx, timing.MinMappingInterval) {
			job.Signal(m.changed)
		}
	}
}

// subscribe connects a membership to the notifications of its cluster.
func (c *Consumer) subscribe(m *membership) {
	ready := func(source wire.SourceID) {
		c.markDue(m)
		c.moves.notified(m.cluster.Name(), source)
	}
	m.listener.subscribe(c.hub.ctx, c.self.ReadyChannel(), m, func(source string) { ready(wire.SourceID(source)) })
	m.listener.subscribe(c.hub.ctx, groupstore.Consumer{Group: c.self.Group}.ReadyChannel(), m, func(message string) {
		source := wire.SourceID(message)
		if source != "" && !c.names(source) {
			return
		}
		ready(source)
		if source == "" {
			job.Signal(m.needsAssign)
		} else if !c.groupPlan(m.cluster.Name()).Spread {
			select {
			case m.unowned <- source:
			default:
				job.Signal(m.needsAssign)
			}
		}
	})
	m.listener.subscribe(c.hub.ctx, c.self.PushChannel(), m, func(message string) { ready(m.credit.receive(message)) })
	m.listener.subscribe(c.hub.ctx, c.self.MovedChannel(), m, func(string) { c.moves.wake() })
	m.listener.subscribe(c.hub.ctx, c.self.RunChannel(), m, func(source string) {
		c.witness.notified(m.cluster, wire.SourceID(source))
	})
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

// boundLocked adds a timeout to ctx if the consumer uses several clusters, so that a cluster
// that does not answer comes to count as down.
func (c *Consumer) boundLocked(ctx context.Context) (context.Context, context.CancelFunc) {
	if len(c.memberships) > 1 {
		return context.WithTimeout(ctx, c.hub.clusterTimeout)
	}
	return ctx, func() {}
}

// failLocked records a failed call to the membership's cluster and returns the error for the
// consumer. Requests skip the membership until a sync succeeds.
func (m *membership) failLocked(err error, began time.Time) error {
	if errors.Is(err, context.DeadlineExceeded) {
		err = wire.Errorf(wire.CodeUnavailable, "cluster %s does not answer", m.cluster.Name())
	}
	if m.down == nil {
		m.downSince = began
	}
	m.down, m.uncertain = err, true
	m.credit.revokeLocked()
	job.Signal(m.changed)
	return err
}

// skipReason returns an error if a cluster has kept failing for the timeout, and the consumer has others.
// Work that concerns several clusters then leaves it out instead of waiting for it again.
func (c *Consumer) skipReason(name wire.ClusterName) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	m := c.memberships[name]
	if m == nil || c.hasOneClusterLocked() || time.Since(m.downSince) < c.hub.clusterTimeout {
		return nil
	}

	return m.down
}

// checkMasterLocked raises doubt after a new connection, because a new master may not know of
// the last acknowledgements.
func (m *membership) checkMasterLocked() {
	if connects := m.listener.connects.Load(); connects != m.reconciledAt {
		m.uncertain, m.reconciledAt = true, connects
	}
}

// sync renews the consumer on one cluster, and restores whatever Redis lacks: the group,
// the membership, sources. It may fail at any step; the next call starts over.
func (c *Consumer) sync(ctx context.Context, m *membership) error {
	c.mu.Lock()
	ctx, cancel := c.boundLocked(ctx)
	defer cancel()
	wanted, expired, late := m.wanted, m.expired, c.overdue
	c.mu.Unlock()
	began := time.Now()
	var err error
	if expired {
		err = c.depart(ctx, m)
	}
	if err == nil && !late {
		err = c.join(ctx, m, wanted)
	}
	if errors.Is(err, groupstore.ErrSuperseded) {
		c.superseded.Store(true)
		c.stop() // closes the connection
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		m.joined, m.claims = nil, nil
		if c.isVacatedLocked(m) { // as when a drained node is switched off
			c.removeMembershipLocked(m)
		}
		c.markDue(m) // a waiting Take may have to report the error
		return m.failLocked(err, began)
	}

	// Asking again makes up for a lost push, which a recent request has done already.
	hasOldCredit := m.credit.out != 0 && !m.credit.isRecentLocked()
	if !late && (!m.routine || m.down != nil || hasOldCredit) {
		c.markDue(m)
	}
	m.down = nil

	// The program may not ask for long. Meanwhile, a new master may have a credit that the former one
	// had spent, and a cluster that was down lacks its updates.
	if !m.asked.IsZero() && m.fetch == nil && m.credit.out == 0 {
		m.checkMasterLocked()
		c.releaseStaleLocked(m)
		c.flushLocked(m)
	}
	return nil
}

// isVacatedLocked reports whether the group's record rules out frames for the consumer on a cluster.
func (c *Consumer) isVacatedLocked(m *membership) bool {
	if m.wanted != nil || m.hasUpdatesLocked() || !covers(c.readSet.Load().record, &c.spec) {
		return false
	}
	for _, h := range c.held {
		if h.membership == m {
			return false
		}
	}

	return c.hub.cfg.View().HasFleet()
}

func (c *Consumer) joining(m *membership, d time.Duration) groupstore.Join {
	info, _ := json.Marshal(assign.Description{ // cannot fail
		Selection: c.readSet.Load().named, Node: c.hub.cfg.Node, NodeTag: c.spec.NodeTag, Client: c.spec.Client,
		PinnedBytes: c.pinnedBytes(), Session: c.self.Session, OpenedUS: c.began.UnixMicro(), Idle: c.idle.declared.Load(),
	})
	g := c.groupPlan(m.cluster.Name())
	return groupstore.Join{Consumer: c.self, KeepLast: g.KeepLast, Spread: g.Spread, For: d, Info: info, Born: m.incarnation, Resumed: c.spec.Resumed && !c.isOpen()}
}

func (c *Consumer) join(ctx context.Context, m *membership, wanted targets) error {
	redescribed := false
	c.locked(func() { redescribed, m.redescribed = m.redescribed, false })
	connects := m.listener.connects.Load()
	join := groupstore.Store.JoinGroup
	if c.isOpen() {
		join = groupstore.Store.JoinGroupLate
	}
	if err := c.revise(ctx, m); err != nil {
		return err
	}
	j, err := join(clusterpool.Groups(m.cluster), ctx, c.joining(m, timing.ConsumerTTL))
	if err != nil {
		return err
	}
	first := m.incarnation == ""
	var held []groupstore.Delivery
	if first && len(c.spec.Held) > 0 {
		if held, err = clusterpool.Groups(m.cluster).HeldFrames(ctx, c.self); err != nil {
			return err
		}
	}
	unneeded := false
	c.locked(func() {
		c.claimLocked(m, held)
		m.hasPeers = j.Consumers > 1
		m.member, m.uncertain = true, m.uncertain || first
		if unneeded = j.Empty && len(m.wanted) == 0; unneeded {
			c.removeMembershipLocked(m)
		}
	})
	if unneeded {
		return c.depart(ctx, m)
	}
	if j.Entered || j.Born != m.incarnation || connects != m.synced { // a new master may lack the last changes
		m.joined, m.routine = nil, false
	}
	m.incarnation, m.synced = j.Born, connects
	if j.Moving {
		defer c.moves.wake()
	}
	if j.Waiting { // makes up for a lost notification
		c.markDue(m)
	}
	m.rebalance = m.rebalance || redescribed || m.joined == nil
	if err := c.addSources(ctx, m, wanted); err != nil {
		return err
	}
	return c.assignSources(ctx, m, j, redescribed)
}

func (c *Consumer) isOpen() bool {
	select {
	case <-c.opened:
		return true
	default:
		return false
	}
}

// claimLocked takes over the frames that the consumer got from another agent and still works on.
func (c *Consumer) claimLocked(m *membership, held []groupstore.Delivery) {
	for _, d := range held {
		if del := (delivery{Delivery: d}); c.claimed[del.id()] && c.names(d.Frame.Source()) {
			c.held[del.id()] = heldFrame{membership: m, Delivery: d, since: time.Now()}
		}
	}
}

// addSources adds the sources that the group may lack.
func (c *Consumer) addSources(ctx context.Context, m *membership, wanted targets) error {
	p := groupstore.Plan{Index: c.readSet.Load().index, Groups: map[wire.GroupName]groupstore.GroupPlan{c.self.Group: c.groupPlan(m.cluster.Name())}, Asked: true}
	for source, t := range wanted {
		if m.joined[source] != t {
			p.Sources = append(p.Sources, groupstore.SourcePlan{Source: source, Stay: t.ModifyIndex, Subscriptions: []groupstore.Subscription{t.subscription}})
			m.claims = append(m.claims, source)
		}
	}
	if err := clusterpool.Groups(m.cluster).Subscribe(ctx, p); err != nil {
		return err
	}
	if m.joined = wanted; wanted == nil {
		m.joined = targets{}
	}
	return nil
}

// sendLastUpdates sends what a cluster has yet to learn of the consumer's frames, and revokes its credit.
func (c *Consumer) sendLastUpdates(ctx context.Context, m *membership) error {
	m.calls.Lock()
	defer m.calls.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()

	m.credit.revokeLocked()
	return c.reconcileLocked(ctx, m)
}

// suspend keeps the consumer in its group on one cluster, so that it can resume at any agent.
func (c *Consumer) suspend(ctx context.Context, m *membership) error {
	if _, err := clusterpool.Groups(m.cluster).JoinGroup(ctx, c.joining(m, shutdownTTL)); err != nil {
		return err
	}

	return c.sendLastUpdates(ctx, m)
}

// depart leaves the group on one cluster. The remaining consumers get this consumer's
// frames and sources.
func (c *Consumer) depart(ctx context.Context, m *membership) error {
	if err := c.sendLastUpdates(ctx, m); err != nil {
		return err
	}
	held, err := clusterpool.Groups(m.cluster).LeaveGroup(ctx, c.self)
	if err != nil {
		return err
	}
	defer c.reportTimes(ctx, m)
	c.locked(func() { m.member, m.expired = false, false })
	if c.spec.Group == "" {
		return nil
	}
	if held > 0 {
		c.log.Info("a consumer left with frames that it had not acknowledged; they go to others", "frames", held)
	}
	if c.hub.cfg.View().HasFleet() {
		c.sharer.shareIn(0)
		return nil
	}
	return assign.Balance(ctx, m.cluster, c.self.Group)
}
