package copies

import (
	"context"
	"crypto/rand"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/galera"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// decideEvery is the longest pause between two decisions. A report ends the pause early.
	decideEvery = 500 * time.Millisecond
	// proposeTimeout bounds storing a decision. The next one tries again.
	proposeTimeout = 3 * time.Second
	// lostAfter is how long a member's node may be dead before its copy is made again elsewhere.
	lostAfter = 30 * time.Minute
	// stuckAfter is how long a member may take to stop, or to find the others.
	stuckAfter = time.Minute

	// The pause between two starts of a member doubles from firstRest to longestRest, until it is synced.
	firstRest   = 2 * time.Second
	longestRest = time.Minute
)

// Store is the part of the replicated store that this package uses.
type Store interface {
	Propose(ctx context.Context, id wire.RequestID, cmd state.Command) (state.Result, error)
	View() *state.View
}

// Coordinator makes the decisions of all instances while its agent leads Raft. It needs no lease, because
// a decision applies only to the record that it was made from.
type Coordinator struct {
	Store  Store
	Leader func() (leads bool, term uint64)
	Nodes  func() Nodes
	Logger *slog.Logger

	// timers has an entry for each instance, by its CreateIndex. A new leader begins without any.
	timers map[uint64]*timers
}

// timers is what the coordinator remembers about one instance.
type timers struct {
	primarySeen time.Time
	members     map[wire.NodeName]*memberTimers
}

type memberTimers struct {
	aliveAt   time.Time
	settledAt time.Time // see Facts.Stuck
	noticedAt time.Time // see Facts.Overlooked
	startedAt time.Time
	rest      time.Duration
}

// Run decides until ctx ends.
func (c *Coordinator) Run(ctx context.Context) {
	for ctx.Err() == nil {
		view := c.Store.View()
		rows := Instances(view)
		if len(rows) == 0 {
			_ = view.Changed(ctx)
			continue
		}

		if leads, _ := c.Leader(); leads {
			c.decideAll(ctx, view, rows, time.Now())
		} else {
			c.timers = nil
		}

		pause, cancel := context.WithTimeout(ctx, decideEvery)
		_ = view.Changed(pause)
		cancel()
	}
}

// Instances returns the persistent instances that have three copies.
func Instances(view *state.View) (rows []*wire.PersistentInstance) {
	for _, row := range view.PersistentInstances() {
		if row.Layout().HasCopies {
			rows = append(rows, row)
		}
	}
	return rows
}

func (c *Coordinator) decideAll(ctx context.Context, view *state.View, rows []*wire.PersistentInstance, now time.Time) {
	nodes := c.Nodes()
	known := c.timers
	c.timers = map[uint64]*timers{}

	for _, row := range rows {
		t := known[row.CreateIndex]
		if t == nil {
			t = &timers{primarySeen: now, members: map[wire.NodeName]*memberTimers{}}
		}
		c.timers[row.CreateIndex] = t

		if err := c.decide(ctx, view, row, nodes, t, now); err != nil && ctx.Err() == nil {
			c.Logger.Warn("a decision about the members was not stored", "framedb_id", row.ID, "err", err)
		}
	}
}

func (c *Coordinator) decide(ctx context.Context, view *state.View, row *wire.PersistentInstance, nodes Nodes, t *timers, now time.Time) error {
	s, err := Load(view, row)
	if err != nil {
		return err
	}

	facts := nodes.Facts(view, &s)
	if IsEnding(row) {
		return c.store(ctx, &s, s.Record, Status{Members: stillRemoving(&s, facts)})
	}

	record := s.Record
	if len(record.Members) == 0 {
		places := facts.Free
		if s.origin != "" {
			places = slices.Insert(slices.DeleteFunc(places, func(node wire.NodeName) bool { return node == s.origin }), 0, s.origin)
		}
		if len(places) < Count {
			return c.store(ctx, &s, record, Status{Reason: "it waits for three nodes: " + NodeRules})
		}

		certificate, err := galera.NewCertificate()
		if err != nil {
			return err
		}
		record = New(strings.ToLower(rand.Text()[:16]), certificate, places[:Count], s.origin)
		record.Recoveries, facts.Free = facts.Recoveries, nil
	}

	t.complete(&facts, &record, now)
	decision := Decide(record, facts)
	status := Describe(row.ID, decision, facts)

	// A client follows the active member once it knows any member's address. It looks when the single server stops.
	if first := &status.Members[0]; first.Node == s.origin && first.Address == "" {
		first.Address = strings.TrimPrefix(row.Status.URL, "mysql://")
	}
	if err := c.store(ctx, &s, decision.Record, status); err != nil {
		return err
	}

	t.note(&record, &decision, now)
	return nil
}

// stillRemoving returns the members that the removal of an instance waits for. It does not wait for a dead node.
func stillRemoving(s *Stored, facts Facts) []wire.StorageMember {
	return slices.DeleteFunc(slices.Clone(s.Row.Members), func(m wire.StorageMember) bool {
		return !facts.Alive[m.Node] || facts.Reports[m.Node].State == Removed
	})
}

// store proposes a record and its status, if either has changed.
func (c *Coordinator) store(ctx context.Context, s *Stored, record Record, status Status) error {
	cmd := s.Replace(record, status)
	isSame := string(cmd.Record) == string(s.Replace(s.Record, status).Record)
	if isSame && slices.Equal(cmd.Members, s.Row.Members) && cmd.URL == s.Row.Status.URL && cmd.Reason == s.Row.Status.AddressReason {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	if _, err := c.Store.Propose(ctx, "", cmd); err != nil {
		return err
	}

	if record.Term != s.Record.Term || cmd.Reason != s.Row.Status.AddressReason {
		c.Logger.Info("the members have changed", "framedb_id", s.Row.ID, "era", record.Era, "active", record.Active, "reason", cmd.Reason)
	}
	return nil
}

// complete adds the facts that depend on time.
func (t *timers) complete(facts *Facts, record *Record, now time.Time) {
	facts.Now, facts.WithoutPrimary, facts.NewTicket = now, now.Sub(t.primarySeen), rand.Text()
	facts.Resting, facts.Stuck, facts.Overlooked = map[wire.NodeName]bool{}, map[wire.NodeName]bool{}, map[wire.NodeName]bool{}

	known := t.members
	t.members = map[wire.NodeName]*memberTimers{}
	for _, m := range record.Members {
		member := known[m.Node]
		if member == nil {
			member = &memberTimers{aliveAt: now, settledAt: now, noticedAt: now}
		}
		t.members[m.Node] = member

		if facts.Alive[m.Node] {
			member.aliveAt = now
		}

		report := facts.Reports[m.Node]
		isSettled := report.State == Stopped || report.State == Failed || (report.Primary && !m.Away && facts.WithoutPrimary < primaryTimeout)
		if !facts.Alive[m.Node] || (isSettled && report.Order == m.Order.Number) {
			member.settledAt = now
		}

		isStopped := facts.Alive[m.Node] && report.State == Stopped && report.Order == m.Order.Number
		if !isStopped || m.Away || facts.WithoutPrimary >= primaryTimeout {
			member.noticedAt = now
		}

		facts.Overlooked[m.Node] = now.Sub(member.noticedAt) >= stuckAfter
		facts.Stuck[m.Node] = now.Sub(member.settledAt) >= stuckAfter
		facts.Lost[m.Node] = facts.Lost[m.Node] || now.Sub(member.aliveAt) >= lostAfter
		facts.Resting[m.Node] = now.Sub(member.startedAt) < member.rest
	}
}

// note remembers what a decision has seen and started.
func (t *timers) note(old *Record, decision *Decision, now time.Time) {
	if decision.HasPrimary {
		t.primarySeen = now
	}

	for _, m := range decision.Record.Members {
		before, member := old.Member(m.Node), t.members[m.Node]
		switch action := m.Order.Action; {
		case before == nil || before.Order == m.Order:
		case action == Join || action == Bootstrap:
			member.startedAt, member.rest = now, min(max(2*member.rest, firstRest), longestRest)
		case action == Keep || action == Place:
			member.rest = 0
		}
	}
}
