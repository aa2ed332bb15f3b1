package placement

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// roundInterval is the time between two rounds of the Mover. It also limits each probe.
	roundInterval = time.Second
	// moveTimeout limits the moves of one round, so that the probes go on.
	moveTimeout = 10 * time.Second
	// parallelMoves is the number of moves that are proposed at once.
	parallelMoves = 32
)

// Store is the part of raftstore.Store that the Mover uses.
type Store interface {
	View() *state.View
	Propose(ctx context.Context, id wire.RequestID, cmd state.Command) (state.Result, error)
}

// Groups is the part of groups.Hub that lets consumer groups follow a source.
type Groups interface {
	PrepareMove(ctx context.Context, source wire.SourceID, tag wire.NodeTag, to wire.ClusterName) error
	Committed(ctx context.Context, cmd state.Command, index uint64)
}

// Mover moves the placed sources of draining and dead nodes, while its agent is the Raft leader.
type Mover struct {
	Planner *Planner
	Store   Store
	Groups  Groups
	Logger  *slog.Logger
	// Leader reports whether this agent is the leader, and the current term.
	Leader func() (leads bool, term uint64)
	// Answers probes a node's agent.
	Answers func(context.Context, *wire.Node) bool
	// MayTakeOver is false while a silent node may be at work on the larger side of a split.
	MayTakeOver func(wire.NodeName) bool

	// Only the goroutine of Run uses these.
	term    uint64
	silent  map[tenure]silence
	refused map[*wire.Mapping]bool // the moves that have failed in the last round

	problems atomic.Pointer[[]wire.Finding] // of the last round
}

// tenure names a cluster under one owner. A new owner does not inherit the former one's silence.
type tenure struct {
	cluster wire.ClusterName
	node    wire.NodeName
}

// departure is a move away from a draining or dead node.
type departure struct {
	move
	node         wire.NodeName
	dead         bool
	redisAnswers bool
}

// Run makes a round each second until ctx ends.
func (m *Mover) Run(ctx context.Context) {
	tick := time.NewTicker(roundInterval)
	defer tick.Stop()

	for {
		select {
		case <-tick.C:
			problems := m.round(ctx, time.Now())
			m.problems.Store(&problems)
		case <-ctx.Done():
			return
		}
	}
}

// round probes, plans and moves once. It returns what could not move.
func (m *Mover) round(ctx context.Context, now time.Time) (problems []wire.Finding) {
	leads, term := m.Leader()
	if !leads || term != m.term {
		m.term = term
		m.silent = nil // a node may have answered another leader meanwhile
	}
	if !leads {
		return nil
	}

	v := m.Store.View()
	tags := placedTags(v)
	clusters := clustersOn(v, tags)
	alive := m.probeAgents(ctx, v, clusters)
	leaving, running := m.findLeaving(ctx, v, clusters, alive, now)
	if len(leaving) == 0 {
		return nil
	}

	f := m.Planner.fleet(v)
	f.alive = alive // gossip needs longer to notice a second death

	var departures []departure
	for _, tag := range tags {
		if !slices.ContainsFunc(v.ClustersOnTag(tag), func(c *wire.Cluster) bool { return leaving[c.Name] }) {
			continue
		}

		l := f.layout(tag, running)
		for _, c := range l {
			if !leaving[c.name] {
				continue
			}

			dead := !alive[c.node.name]
			moves, stranded := l.vacate(c)
			for _, planned := range moves {
				departures = append(departures, departure{planned, c.node.name, dead, running.answered(c.name)})
			}
			if len(stranded) > 0 {
				problems = append(problems, strandedFinding(l, c, stranded, dead))
			}
		}
	}
	return append(problems, m.moveAll(ctx, departures)...)
}

// probeAgents returns which of the clusters' nodes answer.
func (m *Mover) probeAgents(ctx context.Context, v *state.View, clusters []*wire.Cluster) map[wire.NodeName]bool {
	ctx, cancel := context.WithTimeout(ctx, roundInterval)
	defer cancel()

	var names []wire.NodeName
	for _, c := range clusters {
		names = append(names, nodeOf(c))
	}
	slices.Sort(names)
	names = slices.Compact(names)

	answers := inParallel(names, func(name wire.NodeName) bool {
		n, registered := v.Node(name)
		return registered && m.Answers(ctx, n)
	})

	alive := map[wire.NodeName]bool{}
	for i, name := range names {
		alive[name] = answers[i]
	}
	return alive
}

// findLeaving probes the Redis of silent and draining nodes, and updates the silences. It returns
// the clusters whose placed sources must move.
func (m *Mover) findLeaving(ctx context.Context, v *state.View, clusters []*wire.Cluster, alive map[wire.NodeName]bool, now time.Time) (map[wire.ClusterName]bool, runs) {
	var affected []*wire.Cluster
	for _, c := range clusters {
		n, registered := v.Node(nodeOf(c))
		if !registered || c.AcrossNodes || !v.HasPlaced(c.Name) {
			continue // a cluster across nodes fails over instead
		}
		if !alive[n.Name] || (n.Draining && StaysOnNode(c, m.Planner.nodeBound)) {
			affected = append(affected, c)
		}
	}
	running := m.Planner.runsOn(ctx, v, affected, roundInterval)

	leaving := map[wire.ClusterName]bool{}
	silent := map[tenure]silence{}
	for _, c := range affected {
		t := tenure{c.Name, nodeOf(c)}
		silent[t] = m.silent[t].after(now, alive[t.node], running.answered(c.Name))
		if alive[t.node] || silent[t].isDeath(now) {
			leaving[c.Name] = true
		}
	}
	m.silent = silent
	return leaving, running
}

// moveAll makes the moves of one round. The next round plans the remaining ones again.
func (m *Mover) moveAll(ctx context.Context, departures []departure) (problems []wire.Finding) {
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()

	refused := map[*wire.Mapping]bool{}
	for batch := range slices.Chunk(m.paced(departures), parallelMoves) {
		errs := inParallel(batch, func(d departure) error { return m.move(ctx, d) })
		if ctx.Err() != nil {
			break
		}

		for i, d := range batch {
			if errs[i] == nil {
				continue
			}

			// One failure is normal, as when the mapping has just changed.
			refused[d.Mapping] = true
			if !m.refused[d.Mapping] {
				m.Logger.Warn("could not move a placed source, will retry", "source", d.Source, "to", d.to.name, "err", errs[i])
			} else if problems == nil {
				problems = append(problems, refusedFinding(d, errs[i]))
			}
		}
	}
	m.refused = refused
	return problems
}

// paced leaves out all but a few of the cameras that are still running. A camera that was refused
// does not count, so that it does not hold up the others.
func (m *Mover) paced(departures []departure) (due []departure) {
	cameras := 0
	for _, d := range departures {
		if d.kind.isCamera() && !d.dead && !m.refused[d.Mapping] {
			if cameras == CamerasPerSecond {
				continue
			}
			cameras++
		}
		due = append(due, d)
	}
	return due
}

// move takes the path of framedb source reassign.
func (m *Mover) move(ctx context.Context, d departure) error {
	// A dead Redis has no groups to copy, and would cost each move a timeout.
	if !d.dead || d.redisAnswers {
		if err := m.Groups.PrepareMove(ctx, d.Source, d.NodeTag, d.to.name); err != nil {
			return err
		}
	}

	if d.dead && !m.MayTakeOver(d.node) {
		return nil // the leader reports that itself
	}

	cmd := state.ReassignSource{Source: d.Source, NodeTag: d.NodeTag, Cluster: d.to.name, ModifyIndex: d.ModifyIndex, Restarted: d.dead}
	result, err := m.Store.Propose(ctx, "", cmd)
	if err != nil {
		return err
	}

	m.Groups.Committed(ctx, cmd, result.Index)
	m.Logger.Info("moved a placed source", "source", d.Source, "from", d.Cluster, "to", d.to.name, "node_is_dead", d.dead)
	return nil
}
