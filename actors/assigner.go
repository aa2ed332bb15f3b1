package actors

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/raftstore/state"
)

// ownersPoll is how often the assigner checks leadership and liveness. Changes in the
// store wake it immediately.
const ownersPoll = time.Second

// answerTimeout limits probing the agents that seem dead.
const answerTimeout = 3 * time.Second

// assigner assigns owners while this node is the Raft leader. The epoch check in the store
// rejects decisions based on stale state.
type assigner struct {
	*Actors
	term  uint64 // the term to which unfit applies
	unfit map[tenure]time.Time
	// served is owners.served, and probedAt the time of the last probe for it.
	served   map[tenure]time.Time
	probedAt time.Time
}

// run updates the owners after every change and every ownersPoll, until ctx ends.
func (a *assigner) run(ctx context.Context) {
	a.served = map[tenure]time.Time{}
	for ctx.Err() == nil {
		view := a.cfg.Store.View()
		a.reconcile(ctx, view)
		pause, cancel := context.WithTimeout(ctx, retry.NextTick(ownersPoll))
		_ = view.Changed(pause) // a follower has queried nothing, so it waits for the timeout
		cancel()
	}
}

// reconcile plans changes of ownership and proposes them, if this node is the leader.
func (a *assigner) reconcile(ctx context.Context, view *state.View) {
	leads, term := a.cfg.Leader()
	if !leads {
		a.unfit = nil
		return
	}
	if term != a.term {
		a.term, a.unfit = term, nil // grace periods restart with each term
	}
	in := owners{
		now: time.Now(), items: a.bindings().all(view), nodes: view.Nodes(), alive: a.cfg.Alive(),
		unfit: a.unfit, served: a.served, grace: a.cfg.Ownership.Grace, mayTakeOver: a.mayTakeOver,
	}
	maps.DeleteFunc(a.served, func(_ tenure, at time.Time) bool { return in.now.Sub(at) >= in.grace })
	plan := planOwners(in)
	if a.probeClusters(ctx, view, &in, &plan) {
		plan = planOwners(in)
	}
	if a.answer(ctx, &in, plan.replaced) {
		plan = planOwners(in)
	}
	a.unfit = plan.unfit
	for _, cmd := range plan.assign {
		a.log.Info("assigning an owner", "item", cmd.Item.String(), "owner", cmd.Owner, "epoch", cmd.Epoch+1)
		a.propose(ctx, cmd.Item, cmd)
	}
	for _, cmd := range plan.unattended {
		a.log.Warn("an item has no working owner", "item", cmd.Item.String(), "reason", cmd.Reason)
		a.propose(ctx, cmd.Item, cmd)
	}
}

// mayTakeOver guards each move of a node's work that nobody has asked for. A node that seems dead
// may be on the larger side of a split, where its cameras go on.
func (a *Actors) mayTakeOver(from wire.NodeName) bool {
	return a.cfg.MayTakeOver == nil || a.cfg.MayTakeOver(from)
}

// answer probes the seemingly dead owners that are about to be replaced. It adds those
// that respond to in.alive and reports whether there were any. Split gossip or a blocked
// port can hide a healthy agent, and a takeover would stop its clusters.
func (a *assigner) answer(ctx context.Context, in *owners, replaced map[wire.NodeName]bool) bool {
	if a.cfg.Answers == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	silent := slices.DeleteFunc(slices.Clone(in.nodes), func(n *wire.Node) bool { return !replaced[n.Name] || in.alive[n.Name] })
	answers := make([]bool, len(silent))
	var wg task.Group
	for i, n := range silent {
		wg.Go(func() { answers[i] = a.cfg.Answers(ctx, n) })
	}
	wg.Wait()
	for i, n := range silent {
		if answers[i] {
			in.alive[n.Name] = true
			a.log.Warn("an agent responds although gossip and Raft consider it dead, so it remains an owner. Give all agents the same version and secret_file, and open their ports for gossip and Raft", "node", n.Name)
		}
	}
	return slices.Contains(answers, true)
}

// propose submits cmd to the store. It does not retry, because the next plan repeats a
// command that is still needed.
func (a *assigner) propose(ctx context.Context, item state.Item, cmd state.Command) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if _, err := a.cfg.Store.Propose(ctx, "", cmd); err != nil && !errors.Is(err, context.Canceled) {
		a.log.Warn("could not update ownership, will retry", "item", item.String(), "err", err)
	}
}
