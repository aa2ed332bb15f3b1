// Package deletednodes forgets the agents whose Nodes Kubernetes has deleted.
package deletednodes

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/naming"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// maxPause separates the rounds. Each asks the API server once for each dead agent.
	maxPause = 10 * time.Second
	// askTimeout limits one question to the API server, and forgetTimeout the removal of one agent.
	askTimeout    = 5 * time.Second
	forgetTimeout = time.Minute
)

// Store is the part of raftstore.Store that the Sweeper uses.
type Store interface {
	placement.Store
	Forget(ctx context.Context, name wire.NodeName) error
}

// Sweeper marks an agent as deleted once it has been dead, and its Node gone, for a while. It then
// removes the agent as `framedb node remove` does, unless that would give up data on a disk.
type Sweeper struct {
	Self   wire.NodeName
	After  time.Duration
	Store  Store
	Logger *slog.Logger
	// Leader reports whether this agent is the leader, and the current term.
	Leader func() (leads bool, term uint64)
	Alive  func() map[wire.NodeName]bool
	// Exists asks the API server for a Node.
	Exists func(context.Context, wire.NodeName) (bool, error)
	// GiveUp takes the clusters that wait for a node away from it.
	GiveUp func(context.Context, wire.NodeName) error

	// Only the goroutine of Run uses these.
	term      uint64
	goneSince map[wire.NodeName]time.Time // when this term first saw a dead agent without its Node

	problems atomic.Pointer[[]wire.Finding] // of the last round
}

// Run sweeps while this agent is the leader, and returns when ctx has ended.
func (s *Sweeper) Run(ctx context.Context) {
	for retry.Sleep(ctx, min(s.After/4, maxPause)) {
		s.round(ctx, time.Now())
	}
}

// Findings says what has kept the last round from forgetting an agent.
func (s *Sweeper) Findings() []wire.Finding {
	if list := s.problems.Load(); list != nil {
		return *list
	}
	return nil
}

func (s *Sweeper) round(ctx context.Context, now time.Time) {
	var problems []wire.Finding
	defer func() { s.problems.Store(&problems) }()

	leads, term := s.Leader()
	if !leads {
		return
	}
	if term != s.term {
		s.term, s.goneSince = term, nil
	}

	due, err := s.findDue(ctx, now)
	if err != nil {
		problems = append(problems, wire.Finding{Grade: wire.GradeWarning, Check: findings.Members, Node: s.Self,
			What:   fmt.Sprintf("the leader %s cannot tell whether the Nodes of dead agents are deleted: %v", s.Self, err),
			Remedy: "Let the agents list nodes, and check the API server. Until then, remove the nodes that are gone for good."})
	}

	// All are marked first: their clusters get new owners only when the leader reaches half of the rest.
	due = slices.DeleteFunc(due, func(n *wire.Node) bool { return !s.mark(ctx, n) })
	for _, n := range due {
		if err := s.forget(ctx, n.Name); err != nil {
			problems = append(problems, wire.Finding{Grade: wire.GradeWarning, Check: findings.Members, Node: n.Name, Notice: true,
				What:   fmt.Sprintf("the deleted node %s is not forgotten: %s", n.Name, wire.AsError(err).Message),
				Remedy: "Bring the node back, or move or remove what it has. The leader retries by itself."})
		}
	}
}

// findDue returns the dead agents whose Nodes are gone now, and have been for long enough. A failed
// call is no answer: it starts no wait and ends none.
func (s *Sweeper) findDue(ctx context.Context, now time.Time) (due []*wire.Node, err error) {
	alive := s.Alive()
	dead := slices.DeleteFunc(slices.Clone(s.Store.View().Nodes()), func(n *wire.Node) bool {
		return alive[n.Name] || placement.IsNodeBound(n.Driver) // such an agent has never had a Node
	})

	goneSince := map[wire.NodeName]time.Time{}
	for _, n := range dead {
		if since, waits := s.goneSince[n.Name]; waits {
			goneSince[n.Name] = since
		}
	}
	s.goneSince = goneSince
	if len(dead) == 0 {
		return nil, nil
	}

	// An API server that does not know this agent's Node says nothing about the others.
	if exists, err := s.ask(ctx, s.Self); err != nil {
		return nil, err
	} else if !exists {
		return nil, fmt.Errorf("the API server has no node %q either", s.Self)
	}

	for _, n := range dead {
		exists, err := s.ask(ctx, n.Name)
		if err != nil {
			return due, err
		}
		if exists {
			delete(goneSince, n.Name)
			continue
		}

		if _, waits := goneSince[n.Name]; !waits {
			goneSince[n.Name] = now
		}
		if n.Deleted || now.Sub(goneSince[n.Name]) >= s.After {
			due = append(due, n)
		}
	}
	return due, nil
}

func (s *Sweeper) ask(ctx context.Context, name wire.NodeName) (exists bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return s.Exists(ctx, name)
}

// mark takes an agent out of the count of those that a leader must reach, and reports whether it is out.
func (s *Sweeper) mark(ctx context.Context, n *wire.Node) bool {
	if n.Deleted {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, forgetTimeout)
	defer cancel()

	if _, err := s.Store.Propose(ctx, "", state.MarkNodeDeleted{Name: n.Name}); err != nil {
		s.Logger.Warn("cannot mark a node as deleted; will retry", "node", n.Name, "err", err)
		return false
	}
	s.Logger.Info("an agent no longer counts, because its Node is deleted", "node", n.Name)
	return true
}

func (s *Sweeper) forget(ctx context.Context, name wire.NodeName) error {
	if what := onlyCopyOn(s.Store.View(), name); what != "" {
		return wire.Errorf(wire.CodeConflict, "it has %s", what)
	}

	ctx, cancel := context.WithTimeout(ctx, forgetTimeout)
	defer cancel()

	// Forget refuses an agent that answers. The row goes last, so that the next round finishes the rest.
	if err := s.Store.Forget(ctx, name); err != nil {
		return err
	}
	if err := s.GiveUp(ctx, name); err != nil {
		return err
	}
	if _, err := s.Store.Propose(ctx, "", state.RemoveNode{Name: name}); err != nil {
		return err
	}

	s.Logger.Info("forgot an agent, because its Node is deleted", "node", name)
	return nil
}

// onlyCopyOn names something that only the disk of a node has, or returns "". The frames in its
// memory have gone with it.
func onlyCopyOn(v *state.View, name wire.NodeName) string {
	for _, p := range v.PersistentInstances() {
		hasFiles := p.Bodies != nil && p.Bodies.Node == name
		hasDatabase := p.InAgentPod() && p.Status.Owner == name
		if (hasFiles || hasDatabase) && p.Status.Phase != wire.PhaseRemoving {
			return "the data of " + naming.Instance(p)
		}
	}

	if links := placement.LinksOn(v, name); len(links) > 0 {
		return fmt.Sprintf("the directory of the link %q", string(links[0].Bucket)+"/"+links[0].Folder)
	}

	for _, c := range v.Clusters() {
		if c.Node == name && c.Backup && c.Status.Phase != wire.PhaseRemoving {
			return "the volumes of cluster " + string(c.Name)
		}
		if mayWaitFor(v, c, name) {
			return "a backup of cluster " + string(c.Name) + " that may be the newest, which only framedb node remove gives up"
		}
	}
	return ""
}

// mayWaitFor reports whether a cluster with backup lacks a master with a replica, and had a member on the node.
// Removing the node would end that wait, which only an operator may do.
func mayWaitFor(v *state.View, c *wire.Cluster, name wire.NodeName) bool {
	var hadMember, hasMaster bool
	for _, m := range v.InstancesOf(c.Name) {
		hadMember = hadMember || m.Node == name
		hasMaster = hasMaster || (m.Node != name && m.Role == wire.RoleMaster && c.Status.ReadyMembers > 1)
	}
	return c.Backup && c.Status.Phase != wire.PhaseRemoving && hadMember && !hasMaster
}
