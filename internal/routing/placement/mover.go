package placement

import (
	"cmp"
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
	// stopTimeout limits the wait for a camera's stop, so that the other moves of the round go on.
	stopTimeout = 5 * time.Second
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

// Mover moves the placed sources of draining, dead and failing nodes, while its agent is the Raft leader.
type Mover struct {
	Planner *Planner
	Store   Store
	Groups  Groups
	Network Network
	Logger  *slog.Logger
	// Leader reports whether this agent is the leader, and the current term.
	Leader func() (leads bool, term uint64)
	// Answers probes a node's agent on its Raft port, and ServesAPI on the port of its API.
	Answers, ServesAPI func(context.Context, *wire.Node) bool
	// MayTakeOver is false while a silent node may be at work on the larger side of a split.
	MayTakeOver func(wire.NodeName) bool

	fakeRedis func([]*wire.Cluster) runs // replaces the probes of Redis in tests

	// Only the goroutine of Run uses these.
	term uint64
	memory

	// These are of the last round.
	problems atomic.Pointer[[]wire.Finding]
	verdict  atomic.Pointer[verdict]
}

// memory is what the rounds of one term have seen.
type memory struct {
	began, lastRound time.Time
	informed         bool // see verdict.Informed
	silent           map[tenure]silence
	faults           map[tenure]fault
	watches          map[wire.SourceID]*watch
	trials           map[wire.NodeName][]wire.SourceID // what the next round asks each node to try
	refused          map[*wire.Mapping]bool            // the moves that have failed in the last round
	left             map[wire.ClusterName]exodus
	blockedAt        map[port]time.Time // the latest check that found each blocked
	checkedAt        time.Time          // when the ports were checked
}

// tenure names a cluster under one owner. A new owner does not inherit the former one's silence.
type tenure struct {
	cluster wire.ClusterName
	node    wire.NodeName
}

// departure is a move that the Mover has planned.
type departure struct {
	move
	node         wire.NodeName
	dead         bool
	lost         bool // the node is alive, but the frames in its Redis are out of reach
	redisAnswers bool
	cause        string // empty for a drain or a death
	rescued      *watch // if that has decided the move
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

// round probes, plans and moves once. It returns the findings of what it has seen.
func (m *Mover) round(ctx context.Context, now time.Time) (problems []wire.Finding) {
	leads, term := m.Leader()
	v := m.Store.View()
	var tags []wire.NodeTag
	if leads {
		tags = watchedTags(v)
	}

	if len(tags) == 0 || term != m.term {
		m.term = term
		m.memory = memory{} // a node may have answered another leader meanwhile
		m.verdict.Store(nil)
	}
	if len(tags) == 0 {
		return nil
	}

	p := m.probe(ctx, v, tags)
	m.checkPorts(ctx, v, p, now)

	f := m.Planner.fleet(v)
	f.verdict = verdict{Unwell: m.findUnwell(f, withChoice(v, tags), p, now)}
	f.alive = p.alive // gossip needs longer to notice a second death

	cameras := m.watchCameras(f, p, now)
	f.suspects = m.suspects(cameras, now)
	m.began, m.lastRound = cmp.Or(m.began, now), now
	m.informed = m.informed || p.isComplete() || now.Sub(m.began) >= missedRounds

	// A drain must know a camera's home before it sees the camera move.
	published := f.verdict
	published.Informed = m.informed
	published.Homes, published.Returned = m.homes(v, now)
	m.verdict.Store(&published)

	leaving := m.findLeaving(f, clustersOn(v, tags), p, now)
	departures, problems := m.planLeaving(f, tags, leaving, p)

	isPlanned := map[*wire.Mapping]bool{}
	for _, d := range departures {
		isPlanned[d.Mapping] = true
	}
	cameras = slices.DeleteFunc(cameras, func(c placedCamera) bool { return isPlanned[c.mapping] })
	departures = append(departures, m.planRescues(f, p, cameras, now)...)

	m.stopStrays(ctx, v, p)
	problems = append(problems, m.moveAll(ctx, departures, now)...)
	return slices.Concat(problems, faultFindings(f, p), m.exodusFindings(v, now), returnedFindings(cameras))
}

// findUnwell updates the faults, and returns the clusters that get no sources.
func (m *Mover) findUnwell(f *fleet, clusters []*wire.Cluster, p *probes, now time.Time) map[wire.ClusterName]part {
	unwell := map[wire.ClusterName]part{}
	faults := map[tenure]fault{}
	for _, c := range clusters {
		t := tenure{c.Name, nodeOf(c)}
		faults[t] = m.faults[t].after(p.failedPart(f, c), now)
		if faults[t].hasLasted(faultAfter, now) {
			unwell[c.Name] = faults[t].part
		}
	}
	m.faults = faults
	return unwell
}

// condition is why all placed sources must leave a cluster. Its value describes the node.
type condition string

const (
	draining     condition = "draining"
	dead         condition = "dead"
	cutOff       condition = "unreachable" // only its API answers
	withoutRedis condition = "failing"
)

// findLeaving updates the silences. It returns the clusters whose placed sources must move.
func (m *Mover) findLeaving(f *fleet, clusters []*wire.Cluster, p *probes, now time.Time) map[wire.ClusterName]condition {
	leaving := map[wire.ClusterName]condition{}
	silent := map[tenure]silence{}
	for _, c := range clusters {
		lacksRedis := !c.AcrossNodes && f.view.HasPlaced(c.Name) && p.lacksRedis(f, c)
		mayLeave := m.mayLeave(f.view, c, p)
		if !mayLeave && !lacksRedis {
			continue
		}

		t := tenure{c.Name, nodeOf(c)}
		s := m.silent[t].after(now, p.alive[t.node], p.running.answered(c.Name))
		s.raft = sinceWhen(p.onlyAPI[t.node], m.silent[t].raft, now)
		s.redis = sinceWhen(lacksRedis, m.silent[t].redis, now)
		silent[t] = s

		switch {
		case lasted(s.raft, cutOffAfter, now):
			leaving[c.Name] = cutOff
		case s.isDeath(now):
			leaving[c.Name] = dead
		case lasted(s.redis, leaveAfter, now):
			leaving[c.Name] = withoutRedis
		case mayLeave && p.alive[t.node]:
			leaving[c.Name] = draining
		}
	}
	m.silent = silent
	return leaving
}

// planLeaving returns the moves that vacate the leaving clusters, and the sources that find no room.
func (m *Mover) planLeaving(f *fleet, tags []wire.NodeTag, leaving map[wire.ClusterName]condition, p *probes) (departures []departure, problems []wire.Finding) {
	for _, tag := range tags {
		if !slices.ContainsFunc(f.view.ClustersOnTag(tag), func(c *wire.Cluster) bool { return leaving[c.Name] != "" }) {
			continue
		}

		l := f.layout(tag, p.running)
		for _, c := range l {
			c.open = c.open && leaving[c.name] == ""
		}

		for _, c := range l {
			why := leaving[c.name]
			if why == "" {
				continue
			}
			if why == draining {
				m.keepReturned(c)
			}

			d := departure{node: c.node.name, dead: why == dead || why == cutOff, lost: why == withoutRedis, redisAnswers: p.running.answered(c.name)}
			switch why {
			case cutOff:
				d.cause = "the leader could not reach the node's Raft port"
			case withoutRedis:
				d.cause = p.silenceCause(c.node.name, c.name)
			}

			moves, stranded := l.vacate(c)
			for _, d.move = range moves {
				departures = append(departures, d)
			}
			if len(stranded) > 0 {
				problems = append(problems, strandedFinding(l, c, stranded, why))
			}
		}
	}
	return departures, problems
}

// keepReturned keeps a drain from moving the cameras again that had to return. They move after a trial.
func (m *Mover) keepReturned(c *cluster) {
	for k := range kinds {
		c.movable[k] = slices.DeleteFunc(c.movable[k], func(mapping *wire.Mapping) bool {
			w := m.watches[mapping.Source]
			return k.isCamera() && w != nil && w.returned
		})
	}
}

// moveAll makes the moves of one round. The next round plans the remaining ones again.
func (m *Mover) moveAll(ctx context.Context, departures []departure, now time.Time) (problems []wire.Finding) {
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
				m.noteMove(d, now)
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

// noteMove remembers a move that has been made.
func (m *Mover) noteMove(d departure, now time.Time) {
	if d.rescued != nil {
		d.rescued.rescue(d.to, now)
	}
	if d.cause == "" {
		return
	}

	if m.left == nil {
		m.left = map[wire.ClusterName]exodus{}
	}
	m.left[d.Cluster] = exodus{d.NodeTag, d.node, d.Source, m.left[d.Cluster].moves + 1, d.cause, now}
}

// paced leaves out all but a few of the cameras that are still running. A camera that was refused
// does not count, so that it does not hold up the others.
func (m *Mover) paced(departures []departure) (due []departure) {
	cameras := 0
	for _, d := range departures {
		if d.kind.isCamera() && !d.dead && d.cause == "" && !m.refused[d.Mapping] {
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
	if m.Groups != nil && ((!d.dead && !d.lost) || d.redisAnswers) {
		if err := m.Groups.PrepareMove(ctx, d.Source, d.NodeTag, d.to.name); err != nil {
			return err
		}
	}

	if d.dead && !m.MayTakeOver(d.node) {
		return nil // the leader reports that itself
	}

	if !d.dead && d.kind.isCamera() {
		stopping, cancel := context.WithTimeout(ctx, stopTimeout)
		defer cancel()
		if err := m.stop(stopping, d.node, stopOrder{d.Source, d.ModifyIndex}); err != nil {
			return err
		}
	}

	cmd := state.ReassignSource{Source: d.Source, NodeTag: d.NodeTag, Cluster: d.to.name, ModifyIndex: d.ModifyIndex, Restarted: d.dead || d.lost}
	result, err := m.Store.Propose(ctx, "", cmd)
	if err != nil {
		return err
	}

	if m.Groups != nil {
		m.Groups.Committed(ctx, cmd, result.Index)
	}
	m.Logger.Info("moved a placed source", "source", d.Source, "from", d.Cluster, "to", d.to.name, "node_is_dead", d.dead, "cause", d.cause)
	return nil
}
