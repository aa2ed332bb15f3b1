package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/deletednodes"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/raftstore/state"
)

// nodeReadTimeout limits the first read of the agent's Node, which delays its registration.
const nodeReadTimeout = 3 * time.Second

// traits are the fields of a registration that decide whether a node gets votes and work.
type traits struct{ ephemeral, cordoned, controlPlane bool }

func traitsOf(n *wire.Node) traits { return traits{n.Ephemeral, n.Cordoned, n.ControlPlane} }

func (t traits) setIn(n *wire.Node) {
	n.Ephemeral, n.Cordoned, n.ControlPlane = t.ephemeral, t.cordoned, t.controlPlane
}

// ownNode holds what Kubernetes has last said about this agent's Node.
type ownNode struct {
	mu      sync.Mutex
	state   *kubernetes.NodeState // guarded by mu, as are those below; nil until it has been seen
	problem error                 // why it has not been seen
	changed context.CancelFunc    // ends the latest context of untilChange
}

func (o *ownNode) set(node kubernetes.NodeState) {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.state, o.problem = &node, nil
	if o.changed != nil {
		o.changed()
	}
}

func (o *ownNode) setProblem(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.problem = err
}

func (o *ownNode) get() (*kubernetes.NodeState, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.state, o.problem
}

// untilChange returns a context that ends at the next call of set.
func (o *ownNode) untilChange(ctx context.Context) (context.Context, context.CancelFunc) {
	o.mu.Lock()
	defer o.mu.Unlock()

	ctx, o.changed = context.WithCancel(ctx)
	return ctx, o.changed
}

// readOwnNode reads the agent's Node before the agent registers, so that a spot node never counts
// as permanent. The agent starts without it too.
func readOwnNode(ctx context.Context, a *agent) error {
	if a.kube == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, nodeReadTimeout)
	defer cancel()

	switch node, err := a.kube.NodeState(ctx, a.node); {
	case err != nil:
		a.ownNode.setProblem(err)
	case !node.Exists:
		a.ownNode.setProblem(fmt.Errorf("the API server has no node %q", a.node))
	default:
		a.ownNode.set(node)
	}
	return nil
}

// traits returns what this agent should register. registered is its row, or nil. What Kubernetes
// does not say now stays as it is there.
func (a *agent) traits(registered *wire.Node) traits {
	if a.cfg.Driver != config.KubernetesDriver {
		return traits{ephemeral: a.cfg.Ephemeral}
	}

	node, _ := a.ownNode.get()
	if node != nil && node.Exists {
		return traits{config.IsEphemeral(&a.cfg, node.Labels), node.Cordoned, node.ControlPlane}
	}

	t := traitsOf(cmp.Or(registered, &wire.Node{}))
	t.ephemeral = t.ephemeral || a.cfg.Ephemeral
	if registered == nil { // a spot node that passed for permanent could get all votes
		t.ephemeral = t.ephemeral || slices.ContainsFunc(a.store.View().Nodes(), func(n *wire.Node) bool { return n.Ephemeral })
	}
	t.cordoned = t.cordoned || node != nil // the Node is deleted, and this pod ends soon
	return t
}

// isRegistrationStale reports whether this agent must register again.
func isRegistrationStale(a *agent, v *state.View) bool {
	self, registered := v.Node(a.node)
	if !registered {
		// It was forgotten while it was cut off, and its Node is back.
		node, _ := a.ownNode.get()
		return node != nil && node.Exists
	}
	return self.Deleted || traitsOf(self) != a.traits(self)
}

// followTraits registers the node again when its traits change.
func followTraits(_ context.Context, a *agent) error {
	a.runLoop("registration of the node's traits", func(ctx context.Context) {
		for ctx.Err() == nil {
			syncTraits(ctx, a)
		}
	})
	return nil
}

// syncTraits renews a stale registration, or else waits until it may have become stale.
func syncTraits(ctx context.Context, a *agent) {
	unchanged, release := a.ownNode.untilChange(ctx)
	defer release()

	if v := a.store.View(); !isRegistrationStale(a, v) {
		_ = v.Changed(unchanged)
		return
	}

	if err := a.propose(ctx, a.nodeMemory()); err != nil && ctx.Err() == nil {
		a.log.Warn("the node's cordon and kind are not registered yet", "err", err)
	}
	retry.Sleep(ctx, registerPause)
}

// sweepDeletedNodes forgets the agents whose Nodes are deleted, whenever this agent is the leader.
func sweepDeletedNodes(_ context.Context, a *agent) error {
	if a.kube == nil {
		return nil
	}

	a.sweeper = &deletednodes.Sweeper{
		Self: a.node, After: cmp.Or(a.cfg.ForgetDeletedAfter, config.DefaultForgetDeletedAfter),
		Store: a.store, Leader: a.isLeader, Alive: a.alive, Logger: a.log,
		Exists: func(ctx context.Context, name wire.NodeName) (bool, error) {
			node, err := a.kube.NodeState(ctx, name)
			return node.Exists, err
		},
		GiveUp: func(ctx context.Context, name wire.NodeName) error {
			return a.actors.GiveUpNode(ctx, name, func(names ...wire.ClusterName) error { return a.mover.Clear(ctx, names...) })
		},
	}

	a.runLoop("deleted nodes", func(ctx context.Context) {
		if a.awaitLevel(ctx) {
			a.sweeper.Run(ctx)
		}
	})
	return nil
}

// traitFindings reports why this agent does not follow the nodes as it should.
func (a *agent) traitFindings() (list []wire.Finding) {
	if _, err := a.ownNode.get(); err != nil {
		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Members, Node: a.node,
			What:   fmt.Sprintf("agent %s cannot read its Node, so it notices no cordon and no spot label: %v", a.node, err),
			Remedy: "Let the agents list and watch nodes, and give each the name of its Node. The agent retries by itself."})
	}

	if a.sweeper != nil {
		list = append(list, a.sweeper.Findings()...)
	}
	return list
}
