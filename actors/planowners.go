package actors

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// owners is the input of planOwners.
type owners struct {
	now   time.Time
	items []item       // in any stable order
	nodes []*wire.Node // by name
	alive map[wire.NodeName]bool
	// unfit records since when each owner has been unable to manage its item.
	unfit map[tenure]time.Time
	// served has the clusters without their agent whose Redis has answered within the grace period, and when.
	served map[tenure]time.Time
	grace  time.Duration
	// mayTakeOver reports whether a node may lose its items. Nil means that each may.
	mayTakeOver func(wire.NodeName) bool
}

// tenure identifies one owner epoch of an item.
type tenure struct {
	state.Item
	created uint64 // distinguishes items that reuse a name
	epoch   uint64
}

func (i *item) tenure() tenure { return tenure{i.Item, i.created, i.epoch} }

// ownersPlan holds the commands to propose and the state for the next plan.
type ownersPlan struct {
	assign     []state.AssignOwner
	unattended []state.ReportUnattended
	// replaced holds the owners that lose an item through assign.
	replaced map[wire.NodeName]bool
	// unfit is the next value of owners.unfit.
	unfit map[tenure]time.Time
}

func (p *ownersPlan) isAssigned(i state.Item) bool {
	return slices.ContainsFunc(p.assign, func(cmd state.AssignOwner) bool { return cmd.Item == i })
}

// planOwners is the pure function that assigns owners. An item without an owner gets one
// immediately. A live owner keeps its items: nothing moves for balance or because a former
// owner has returned. A draining owner hands over its free items. Items that wait for their
// node move only for removal.
func planOwners(in owners) ownersPlan {
	p := newOwnersPlanner(in)
	for n := range in.items {
		p.decide(&in.items[n])
	}
	return p.plan
}

func newOwnersPlanner(in owners) *ownersPlanner {
	p := &ownersPlanner{owners: in, byName: map[wire.NodeName]*wire.Node{}, owned: map[wire.NodeName]int{}}
	p.plan.unfit, p.plan.replaced = map[tenure]time.Time{}, map[wire.NodeName]bool{}
	for _, n := range in.nodes {
		p.byName[n.Name] = n
	}
	for n := range in.items {
		p.owned[in.items[n].owner]++
	}
	return p
}

type ownersPlanner struct {
	owners
	byName map[wire.NodeName]*wire.Node
	owned  map[wire.NodeName]int // items per node, including planned assignments
	plan   ownersPlan
}

func (p *ownersPlanner) decide(i *item) {
	reason := p.whyUnfit(i)
	switch {
	case reason == "":
		if owner := p.byName[i.owner]; owner.Draining && i.binding == unbound {
			p.place(i)
		}
	case i.owner == "" || p.overdue(i):
		if p.stillServes(i) {
			p.leave(i, fmt.Sprintf("the agent of node %s is missing, but the cluster's Redis answers and keeps its data: start that agent", i.owner)+p.giveUpAdvice(i))
		} else if i.owner != "" && i.waits && !i.removing() {
			p.leave(i, p.waitsFor(i, reason))
		} else if !p.place(i) {
			p.leave(i, p.whyNoneEligible(i, reason))
		}
	}
}

// whyUnfit explains to an operator why the owner cannot manage the item, or returns "".
func (p *ownersPlanner) whyUnfit(i *item) string {
	owner, known := p.byName[i.owner]
	switch {
	case i.owner == "":
		return "it has no owner"
	case !known || !p.alive[i.owner]:
		return "is gone"
	case !mayManage(owner, i):
		return fmt.Sprintf("does not carry %s any more", i.tag)
	}
	return ""
}

// overdue records that the owner cannot manage the item, and reports whether this has
// lasted for at least the grace period.
func (p *ownersPlanner) overdue(i *item) bool {
	t := i.tenure()
	since, noted := p.owners.unfit[t]
	if !noted {
		since = p.now
	}
	p.plan.unfit[t] = since
	if i.acrossNodes {
		return p.now.Sub(since) >= p.grace/3 // a takeover loses nothing, and the cluster may need a repair
	}
	return p.now.Sub(since) >= p.grace
}

// stillServes reports whether only the agent of a cluster is missing. That does not matter once the
// cluster is being removed.
func (in *owners) stillServes(i *item) bool {
	_, hasAnswered := in.served[i.tenure()]
	return hasAnswered && !i.removing()
}

// isWithheld reports whether the item's owner may be at work beyond a split. That does not matter
// once an operator removes the item or the node.
func (p *ownersPlanner) isWithheld(i *item) bool {
	_, registered := p.byName[i.owner]
	return registered && !i.removing() && p.mayTakeOver != nil && !p.mayTakeOver(i.owner)
}

// place assigns the item to the eligible node that owns the fewest items, unless the item is
// withheld. It returns false if no node is eligible.
func (p *ownersPlanner) place(i *item) bool {
	candidates := p.eligible(func(n *wire.Node) bool { return i.fits(n) && (i.node == "" || i.node == n.Name) })
	if len(candidates) == 0 && i.removing() {
		candidates = p.eligible(func(*wire.Node) bool { return true })
	}
	if len(candidates) == 0 {
		return false
	}
	if p.isWithheld(i) {
		p.leave(i, fmt.Sprintf("its owner %s is unreachable, and is not replaced until the leader reaches half of the agents", i.owner))
		return true
	}
	if i.isOnDisk() && slices.ContainsFunc(candidates, placement.TakesBuckets) {
		// Its database will be on the owner's disk.
		candidates = slices.DeleteFunc(candidates, func(n *wire.Node) bool { return !placement.TakesBuckets(n) })
	}
	best := slices.MinFunc(candidates, func(a, b *wire.Node) int {
		return cmp.Or(cmp.Compare(p.owned[a.Name], p.owned[b.Name]), cmp.Compare(a.Name, b.Name))
	})
	p.owned[best.Name]++
	p.owned[i.owner]--
	p.plan.replaced[i.owner] = true
	p.plan.assign = append(p.plan.assign, state.AssignOwner{Item: i.Item, Owner: best.Name, Epoch: i.epoch, KeepsStatus: i.hasCopies})
	return true
}

func (p *ownersPlanner) eligible(fits func(*wire.Node) bool) []*wire.Node {
	var all []*wire.Node
	for _, n := range p.nodes {
		if p.alive[n.Name] && !n.Draining && fits(n) {
			all = append(all, n)
		}
	}
	return all
}

// waitsFor explains why an item stays with its owner.
func (p *ownersPlanner) waitsFor(i *item, cause string) string {
	if i.node != "" && i.Cluster != "" {
		return p.waitsForNode(i)
	}
	reason := fmt.Sprintf("its data is on node %s, which %s", i.owner, cause)
	if i.node != "" && !p.alive[i.owner] {
		return reason + fmt.Sprintf("; if it will not return, put its disk or a copy of the bucket's folder into another node, "+
			"and run `framedb bucket adopt %s` there", i.Storage)
	}
	if i.Cluster != "" && !p.alive[i.owner] {
		reason += p.giveUpAdvice(i)
	} else if i.binding == bound {
		reason += fmt.Sprintf(": give it the tag again, or give up the data with `framedb cluster update %s --recreate-empty`", i.Cluster)
	}
	return reason
}

// giveUpAdvice ends the reason of a cluster whose owner is down. The removal of that node is refused
// until another node can take over.
func (p *ownersPlanner) giveUpAdvice(i *item) string {
	first := ""
	if len(p.eligible(i.fits)) == 0 {
		first = fmt.Sprintf("give its tag to another node with `framedb node label NODE %s`; then ", i.tag)
	}
	return fmt.Sprintf("; if it will not return, %s`framedb node remove %s` recreates the cluster empty", first, i.owner)
}

// waitsForNode explains why the node that a cluster or a bucket names does not run it.
func (p *ownersPlanner) waitsForNode(i *item) string {
	node, registered := p.byName[i.node]
	switch {
	case i.Storage != "":
		cause := "is down or draining"
		if i.tag != "" {
			cause += fmt.Sprintf(", or does not carry %s any more", i.tag)
		}
		return fmt.Sprintf("its node %s %s: fix that. If the node is lost, put its disk or a copy of the bucket's folder "+
			"into another, and run framedb bucket adopt %s there", i.node, cause, i.Storage)
	case !registered:
		return fmt.Sprintf("its node %s is not registered: start its agent, or remove the cluster if the node will not return", i.node)
	case !p.alive[i.node]:
		return fmt.Sprintf("its node %s is gone; if it will not return, `framedb node remove %[1]s` removes the cluster", i.node)
	case !node.Carries(i.tag):
		return fmt.Sprintf("its node %s does not carry %s any more: give it the tag again, or remove the cluster if nobody needs its frames", i.node, i.tag)
	}
	return fmt.Sprintf("its node %s is draining", i.node)
}

// whyNoneEligible explains why no node is eligible.
func (p *ownersPlanner) whyNoneEligible(i *item, reason string) string {
	if i.node != "" && !i.removing() {
		return p.waitsForNode(i)
	}
	if i.owner != "" {
		reason = fmt.Sprintf("its owner %s %s", i.owner, reason)
	}
	if i.tag == "" {
		return reason + ", and every other node is down or draining"
	}
	if slices.ContainsFunc(p.nodes, func(n *wire.Node) bool { return p.alive[n.Name] && n.Draining && n.Carries(i.tag) }) {
		return fmt.Sprintf("%s, and every other live node that carries %s is draining", reason, i.tag)
	}
	return fmt.Sprintf("%s, and no other live node carries %s", reason, i.tag)
}

// leave plans a report that explains why no node manages the item.
func (p *ownersPlanner) leave(i *item, reason string) {
	if i.reason != reason || i.phase == wire.PhaseReady {
		p.plan.unattended = append(p.plan.unattended, state.ReportUnattended{Item: i.Item, Epoch: i.epoch, Reason: reason})
	}
}
