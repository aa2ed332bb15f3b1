package groups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/assign"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// This file decides on which clusters a consumer has a membership, and starts their goroutines.

// joinAll joins the group on all clusters at once, and returns notes about those that
// cannot be reached.
func (c *Consumer) joinAll(ctx context.Context) (notes []string, err error) {
	memberships := c.memberships.List()
	if len(memberships) == 1 {
		return nil, c.joinOnly(ctx, memberships[0])
	}

	errs := make([]error, len(memberships))
	var joining task.Group
	for i, m := range memberships {
		joining.Go(func() { errs[i] = m.Sync(ctx) })
	}
	joining.Wait()
	for i, err := range errs {
		if err == nil {
			continue
		}
		notes = append(notes, fmt.Sprintf("cluster %s is unreachable; its sources are added when it recovers: %v", memberships[i].Cluster().Name(), err))
		if errors.Is(err, wire.ErrConflict) || len(notes) == len(memberships) {
			return nil, err
		}
	}
	return notes, nil
}

// joinOnly joins a consumer's only cluster, and waits for it as long as a failover takes. It gives up
// earlier if a source leaves that cluster meanwhile, because the next Open can go on without it.
func (c *Consumer) joinOnly(ctx context.Context, m *membership.Membership) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var watching task.Group
	defer watching.Wait()
	defer cancel(nil)

	watching.Go(func() {
		if retry.Sleep(ctx, c.hub.clusterTimeout) {
			cancel(c.awaitDeparture(ctx, m.Cluster().Name()))
		}
	})

	err := m.Sync(ctx)
	if err != nil && errors.Is(context.Cause(ctx), wire.ErrUnavailable) {
		return context.Cause(ctx)
	}
	return err
}

// awaitDeparture returns an ErrUnavailable once one of the consumer's sources is on another cluster.
// Otherwise it returns the error of ctx.
func (c *Consumer) awaitDeparture(ctx context.Context, silent wire.ClusterName) error {
	m := newMatcher(c.hub.cfg.Node, &c.spec)
	m.isMember = c.hasMembership
	for {
		view := c.hub.cfg.View()
		m.advance(view)
		for source, t := range m.targets {
			if t.Cluster != silent {
				return wire.Errorf(wire.CodeUnavailable, "cluster %s does not answer, and %s is now on cluster %s: connect again", silent, source, t.Cluster)
			}
		}

		if err := view.Changed(ctx); err != nil {
			return err
		}
	}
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
	named := assign.Selection{Sources: c.spec.Sources, Except: maps.Clone(m.except)}
	before := c.readSet.Swap(&readSet{index: v.Index(), named: named, targets: m.targets, record: m.record})

	var errs []error
	for name, sources := range wanted {
		errs = append(errs, c.addMembershipLocked(v, name, sources))
	}
	for _, member := range c.memberships.List() {
		if name := member.Cluster().Name(); isOpen(v, name) {
			member.Want(wanted[name], before != nil)
		} else {
			c.memberships.Remove(member)
		}
	}
	if before != nil && !maps.Equal(before.named.Except, m.except) {
		c.locked(membership.Locked.Redescribe)
	}

	return errors.Join(errs...)
}

// joinCluster joins the group on a cluster, even if none of the consumer's sources is mapped to it.
func (c *Consumer) joinCluster(name wire.ClusterName) {
	c.mu.Lock()
	defer c.mu.Unlock()

	v := c.hub.cfg.View()
	if !c.hasMembership(name) && isOpen(v, name) && c.addMembershipLocked(v, name, nil) == nil {
		c.memberships.On(name).Wake()
	}
}

// addMembershipLocked makes sure that the consumer has a membership on a cluster. A new one begins with wanted.
func (c *Consumer) addMembershipLocked(v *state.View, name wire.ClusterName, wanted targets) error {
	to, err := c.hub.cfg.Path(v, name)
	if err != nil {
		return err
	}
	if former := c.memberships.On(name); former != nil {
		if former.Cluster() == to {
			return nil
		}
		// The cluster was removed and made again. A Take must not find only failing clusters in between.
		defer c.memberships.Remove(former)
	}

	ctx, stop := context.WithCancel(c.ctx)
	l := c.hub.listen(to)
	m := c.memberships.Add(to, &l.connects, stop)
	m.Want(wanted, false)
	c.workers.Go(func() { c.maintain(ctx, m, l) })
	c.workers.Go(func() { m.Loop(ctx) })

	return nil
}

// maintain keeps a membership in Redis from when the consumer is open, and then releases its listener.
func (c *Consumer) maintain(ctx context.Context, m *membership.Membership, l *listener) {
	defer c.hub.unlisten(l)
	select {
	case <-c.opened:
	case <-ctx.Done():
		return
	}

	c.subscribe(m, l)
	defer l.unsubscribe(c.hub.ctx, m)
	m.Maintain(ctx, c.hub.ctx, c.warn)
}

// subscribe connects a membership to the notifications of its cluster.
func (c *Consumer) subscribe(m *membership.Membership, l *listener) {
	ctx, name := c.hub.ctx, m.Cluster().Name()
	ready := func(source wire.SourceID) {
		m.MarkDue()
		c.moves.notified(name, source)
	}

	l.subscribe(ctx, c.self.ReadyChannel(), m, func(source string) { ready(wire.SourceID(source)) })
	l.subscribe(ctx, groupstore.Consumer{Group: c.self.Group}.ReadyChannel(), m, func(message string) {
		source := wire.SourceID(message)
		if source != "" && !c.names(source) {
			return
		}
		ready(source)
		if source == "" || !c.groupPlan(name).Spread {
			m.NoteUnowned(source)
		}
	})
	l.subscribe(ctx, c.self.PushChannel(), m, func(message string) { ready(m.ReceivePush(message)) })
	l.subscribe(ctx, c.self.MovedChannel(), m, func(string) { c.moves.wake() })
	l.subscribe(ctx, c.self.RunChannel(), m, func(source string) {
		c.witness.notified(m.Cluster(), wire.SourceID(source))
	})
}

func (c *Consumer) hasMembership(name wire.ClusterName) bool { return c.memberships.On(name) != nil }

// joinedClusters returns the clusters on which the consumer has a membership.
func (c *Consumer) joinedClusters() []*frames.Cluster {
	var clusters []*frames.Cluster
	for _, m := range c.memberships.List() {
		clusters = append(clusters, m.Cluster())
	}

	return clusters
}

// downClusters returns the joined clusters whose last call has failed.
func (c *Consumer) downClusters() map[wire.ClusterName]bool {
	down := map[wire.ClusterName]bool{}
	for _, m := range c.memberships.List() {
		if _, err := m.Down(); err != nil {
			down[m.Cluster().Name()] = true
		}
	}

	return down
}

// skipReason returns an error if a cluster has kept failing for the timeout, and the consumer has others.
// Work that concerns several clusters then leaves it out instead of waiting for it again.
func (c *Consumer) skipReason(name wire.ClusterName) error {
	m := c.memberships.On(name)
	if m == nil || len(c.memberships.List()) == 1 {
		return nil
	}

	since, err := m.Down()
	if time.Since(since) < c.hub.clusterTimeout {
		return nil
	}

	return err
}
