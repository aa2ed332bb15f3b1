package membership

import (
	"context"
	"errors"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// shutdownTTL replaces timing.ConsumerTTL after a clean shutdown, when the agent is likely to
// restart.
const shutdownTTL = time.Minute

// renewal is what one Sync remembers for the next. They never run at the same time, so it has no lock.
type renewal struct {
	routine     bool            // only the renewal is due
	unowned     []wire.SourceID // sources that may need a consumer
	rebalance   bool            // all sources must be assigned again
	subscribed  Targets         // the wanted sources last stored in Redis; nil if unknown
	revised     uint64          // the GroupPlan.Revised last stored in Redis
	incarnation string          // identifies this incarnation of the group
	connects    int64           // machine.connects at the last join
	shared      sharedAt        // when the consumer last had the sources shared
}

// noteJoin forgets what was stored in Redis if that may be gone: the consumer or the group is new
// there, or a new master may lack the last changes.
func (r *renewal) noteJoin(j groupstore.Joined, connects int64, redescribed bool) {
	if j.Entered || j.Born != r.incarnation || connects != r.connects {
		r.subscribed, r.routine = nil, false
	}
	r.incarnation, r.connects = j.Born, connects
	r.rebalance = r.rebalance || redescribed || r.subscribed == nil
}

// Maintain keeps the membership in Redis until ctx ends. Its calls end with callCtx instead, because
// a canceled join could reach Redis after the consumer has left its group.
func (m *Membership) Maintain(ctx, callCtx context.Context, warn func(msg string, err error)) {
	tick := time.NewTicker(timing.Renewal)
	defer tick.Stop()

	r := &m.renewal
	for failed := false; ctx.Err() == nil; {
		r.routine = false
		renewing := false
		select {
		case <-ctx.Done():
			return
		case <-m.needsAssign:
			r.rebalance = true
		case source := <-m.unowned:
			r.unowned = append(r.unowned, source)
		case <-m.state.changed:
		case <-tick.C:
			r.routine, renewing = !failed, true
		}

		bounded, cancel := context.WithTimeout(callCtx, m.set.cfg.Timeout)
		err := m.Sync(bounded)
		if err == nil && renewing {
			m.reportTimes(bounded)
		}
		cancel()

		if !failed {
			warn("cannot renew the consumer; retrying", err)
		}
		failed = err != nil
		if failed && retry.Sleep(ctx, timing.MinMappingInterval) {
			m.Wake()
		}
	}
}

// Sync renews the consumer on the cluster, and restores whatever Redis lacks: the group, the
// membership, sources. It may fail at any step; the next call starts over. Once Maintain has
// begun, nobody else may call it.
func (m *Membership) Sync(ctx context.Context) (err error) {
	ctx, cancel := m.bound(ctx)
	defer cancel()

	var wanted Targets
	var mustLeave, overdue bool
	m.locked(func() { wanted, mustLeave, overdue = m.state.wanted, m.state.mustLeave(), m.set.overdue.Load() })

	began := time.Now()
	if mustLeave {
		err = m.Leave(ctx)
	}
	if err == nil && !overdue {
		err = m.join(ctx, wanted)
	}
	if err != nil {
		return m.failSync(err, began)
	}

	m.locked(func() { m.state.synced(m.renewal.routine, overdue, time.Now()) })
	return nil
}

func (m *Membership) failSync(err error, began time.Time) error {
	host := m.set.cfg.Host
	if errors.Is(err, groupstore.ErrSuperseded) {
		host.Superseded()
	}
	m.renewal.subscribed, m.renewal.unowned = nil, nil

	// The record rules out frames here, as when a drained node is switched off.
	host.RemoveIf(m, func() bool { return m.state.isVacant() && host.IsRecorded() })

	m.mu.Lock()
	defer m.mu.Unlock()
	m.state.markDue() // a waiting Take may have to report the error

	return m.state.fail(err, began)
}

func (m *Membership) join(ctx context.Context, wanted Targets) error {
	host := m.set.cfg.Host
	redescribed := false
	m.locked(func() { redescribed, m.state.redescribed = m.state.redescribed, false })
	connects := m.state.connects.Load()

	j, err := m.enter(ctx)
	if err != nil {
		return err
	}
	if j.Empty && host.RemoveIf(m, func() bool { return len(m.state.wanted) == 0 }) {
		return m.Leave(ctx)
	}

	m.renewal.noteJoin(j, connects, redescribed)
	if j.Moving {
		defer host.SourcesHeld()
	}
	if j.Waiting { // makes up for a lost notification
		m.MarkDue()
	}

	if err := m.addSources(ctx, wanted); err != nil {
		return err
	}
	return m.assignSources(ctx, j, redescribed)
}

// enter adds the consumer to its group, or renews it. The first time, it takes over the claimed frames.
func (m *Membership) enter(ctx context.Context) (j groupstore.Joined, err error) {
	cfg := &m.set.cfg
	join := m.store.JoinGroup
	if cfg.Host.IsOpen() {
		join = m.store.JoinGroupLate
	}
	if err := m.revise(ctx); err != nil {
		return j, err
	}
	j, err = join(ctx, m.joining(timing.ConsumerTTL))
	if err != nil {
		return j, err
	}

	first := m.renewal.incarnation == ""
	var held []groupstore.Delivery
	if first && len(cfg.Spec.Held) > 0 {
		if held, err = m.store.HeldFrames(ctx, cfg.Self); err != nil {
			return j, err
		}
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.state.claim(held, time.Now())
	m.state.enter(j, first)

	return j, nil
}

func (m *Membership) joining(ttl time.Duration) groupstore.Join {
	cfg := &m.set.cfg
	g := cfg.Host.Plan(m.cluster.Name())

	return groupstore.Join{
		Consumer: cfg.Self, KeepLast: g.KeepLast, Spread: g.Spread, For: ttl, Info: cfg.Host.Description(),
		Born: m.renewal.incarnation, Resumed: cfg.Spec.Resumed && !cfg.Host.IsOpen(),
	}
}

// revise takes revised settings to the cluster, which would refuse the consumer without them.
func (m *Membership) revise(ctx context.Context) error {
	r, p := &m.renewal, m.set.cfg.Host.Plan(m.cluster.Name())
	if p.Revised == 0 || (p.Revised == r.revised && r.subscribed != nil) {
		return nil
	}

	r.revised = p.Revised
	return m.store.Revise(ctx, m.set.cfg.Self.Group, p)
}

// addSources adds the sources that the group may lack.
func (m *Membership) addSources(ctx context.Context, wanted Targets) error {
	cfg, r := &m.set.cfg, &m.renewal
	p := groupstore.Plan{
		Index:  cfg.Host.Index(),
		Groups: map[wire.GroupName]groupstore.GroupPlan{cfg.Self.Group: cfg.Host.Plan(m.cluster.Name())},
		Asked:  true,
	}
	for source, t := range wanted {
		if r.subscribed[source] != t {
			subscriptions := []groupstore.Subscription{t.Subscription}
			p.Sources = append(p.Sources, groupstore.SourcePlan{Source: source, Stay: t.ModifyIndex, Subscriptions: subscriptions})
			r.unowned = append(r.unowned, source)
		}
	}
	if err := m.store.Subscribe(ctx, p); err != nil {
		return err
	}

	r.subscribed = wanted
	if wanted == nil {
		r.subscribed = Targets{}
	}
	return nil
}

// reportTimes sends the times since the last report. They are only statistics, so a failure loses them.
func (m *Membership) reportTimes(ctx context.Context) {
	var times groupstore.Times
	m.locked(func() { times, m.state.times = m.state.times, groupstore.NewTimes(time.Now()) })
	if err := m.store.NoteTimes(ctx, m.set.cfg.Self.Group, times); err != nil {
		m.set.cfg.Log.Debug("cannot report how long frames took", "err", err)
	}
}

// IsMember reports whether the consumer is in its group on the cluster. If so, it must call one of the
// next three methods when it ends.
func (m *Membership) IsMember() bool {
	m.mu.Lock()
	defer m.mu.Unlock()

	return m.state.isMember()
}

// SendLastUpdates sends what the cluster has yet to learn of the consumer's frames, and revokes its credit.
func (m *Membership) SendLastUpdates(ctx context.Context) error {
	m.calls.Lock()
	defer m.calls.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()

	m.state.credit.revoke()
	return m.reconcileLocked(ctx)
}

// Suspend keeps the consumer in its group, so that it can resume at any agent.
func (m *Membership) Suspend(ctx context.Context) error {
	if _, err := m.store.JoinGroup(ctx, m.joining(shutdownTTL)); err != nil {
		return err
	}

	return m.SendLastUpdates(ctx)
}

// Leave leaves the group. The remaining consumers get this consumer's frames and sources.
func (m *Membership) Leave(ctx context.Context) error {
	cfg := &m.set.cfg
	if err := m.SendLastUpdates(ctx); err != nil {
		return err
	}
	held, err := m.store.LeaveGroup(ctx, cfg.Self)
	if err != nil {
		return err
	}
	defer m.reportTimes(ctx)
	m.locked(m.state.leave)

	if cfg.Spec.Group == "" {
		return nil
	}
	if held > 0 {
		cfg.Log.Info("a consumer left with frames that it had not acknowledged; they go to others", "frames", held)
	}
	cfg.Sharer.ShareIn(0)
	return nil
}
