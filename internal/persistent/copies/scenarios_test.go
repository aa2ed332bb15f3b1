//go:build !race

package copies

import (
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/galera"
)

// These runs of the model have few faults, and so may demand more: nobody gives a command to mend them.

func (w *world) anyMember() *node { return w.node(w.record.Members[w.random.IntN(Count)].Node) }

func (w *world) workAWhile() {
	for range w.random.IntN(1 << w.random.IntN(9)) {
		w.work()
	}
}

// runFlippedBits damages one member or two, and may then move one, or let Galera vote one out.
func runFlippedBits(seed uint64, flaw flaw) error {
	w := newWorld(seed, flaw)
	w.settle()

	w.flipBit(w.anyMember())
	switch n := w.anyMember(); w.random.IntN(4) {
	case 0:
		w.flipBit(n)
	case 1:
		w.workAWhile()
		_ = w.move(n.name, "", false) // it is refused beside known damage
	case 2:
		w.note("%s is voted out", n.name)
		w.leave(n, true)
		n.server.isDisconnected, n.disk.needsCopy = true, true
	}

	hasBadPage := func(m Member) bool { return w.node(m.Node).disk.hasBadPage }
	if !w.workUntil(func() bool { return w.isComplete() && !slices.ContainsFunc(w.record.Members, hasBadPage) }) {
		w.fail("a bad page stays")
	}
	return w.result(seed)
}

// serves reports whether the published member takes queries.
func (w *world) serves() bool {
	if w.address == "" {
		return false
	}
	s := w.node(w.address).server
	return s != nil && s.open && s.group != nil
}

func (w *world) mustServeAgain() {
	for range 300 { // the failure takes effect
		w.work()
	}
	if !w.workUntil(w.serves) {
		w.fail("down: it waits with %+v", w.wait)
	}
}

// runOneFailure lets one node die for good, during a growth from one copy or during a move.
func runOneFailure(seed uint64, flaw flaw) error {
	w := newWorld(seed, flaw)
	victim := w.node([]wire.NodeName{"b", "c"}[w.random.IntN(2)]) // the origin may have the only copy

	if w.record.Origin == "" {
		w.settle()
		for range 100 { // all reports arrive
			w.work()
		}
		if err := w.move(w.anyMember().name, "", false); err != nil {
			w.fail("the move fails: %v", err)
		}
		victim = w.nodes[w.random.IntN(len(w.nodes))]
	}

	w.workAWhile()
	w.note("%s dies", victim.name)
	w.end(victim, false)
	victim.agentUp = false

	w.mustServeAgain()
	return w.result(seed)
}

// runHungAgent lets the agent of a standby live on without a step, while the other two servers restart.
func runHungAgent(seed uint64, flaw flaw) error {
	w := newWorld(seed, flaw)
	w.settle()

	hung := w.anyMember()
	if hung.name == w.record.Active {
		return nil
	}

	// It hangs before the power cut, or at some point of the start.
	hung.isHung = w.random.IntN(2) == 0
	for _, n := range w.nodes {
		n.server = nil
	}
	w.workAWhile()

	if first := w.record.Member(hung.name); w.record.Active == hung.name && (first.Order.Action == Keep || hung.server != nil) {
		return nil // it has become the writer
	}
	w.note("the agent of %s hangs", hung.name)
	hung.isHung = true

	for range 300 { // the failure takes effect
		w.work()
	}
	if !w.workUntil(w.serves) && !w.rightlyAwaits(hung.name) {
		w.fail("down: it waits with %+v", w.wait)
	}
	return w.result(seed)
}

// rightlyAwaits reports whether a member was chosen to start first, and the other two cannot start in its place.
// Only its disk has the last commit, or one of them was silent for a minute too, and has lost its ticket.
func (w *world) rightlyAwaits(chosen wire.NodeName) bool {
	others := slices.DeleteFunc(slices.Clone(w.record.Members), func(m Member) bool { return m.Node == chosen })
	isAtFloor := func(m Member) bool { return int64(len(w.node(m.Node).disk.commits)) >= w.record.Floor }
	lacksTicket := func(m Member) bool { return m.Ticket == "" }

	isNeeded := !slices.ContainsFunc(others, isAtFloor) || slices.ContainsFunc(others, lacksTicket)
	return isNeeded && w.record.Active == chosen && w.wait.Node == chosen && w.wait.Cause != ForNewerDisk
}

// runFormerActive cuts the active member off, and lets it rejoin without its agent. Another server may stop meanwhile.
func runFormerActive(seed uint64, flaw flaw) error {
	w := newWorld(seed, flaw)
	w.settle()

	former := w.node(w.record.Active)
	w.note("%s is cut off, and its agent ends", former.name)
	w.leave(former, false)
	former.server.isCutOff, former.agentUp = true, false
	w.workUntil(func() bool { return w.record.Active != former.name })

	if n := w.anyMember(); n != former && n.name != w.record.Active {
		w.note("the server of %s stops", n.name)
		w.end(n, true)
	}
	w.workAWhile()

	former.server.isCutOff = false
	for range 300 {
		w.work()
	}

	if !w.settle() {
		w.fail("down: it waits with %+v", w.wait)
	}
	return w.result(seed)
}

// runDamagedAlone flips a bit on the active member, while both others come to need a full copy.
func runDamagedAlone(seed uint64, flaw flaw) error {
	w := newWorld(seed, flaw)
	w.settle()

	active := w.node(w.record.Active)
	w.flipBit(active)
	for _, m := range w.record.Members {
		if n := w.node(m.Node); n != active {
			w.end(n, w.random.IntN(2) == 0)
			n.disk.needsCopy = true
		}
	}

	w.mustServeAgain()
	return w.result(seed)
}

// runMixedVersions creates an instance on nodes with two versions of MariaDB. It then upgrades the nodes one at a
// time, with other faults in between.
func runMixedVersions(seed uint64, flaw flaw) error {
	w := newWorld(seed, flaw)
	for _, n := range w.nodes {
		n.version = []galera.Version{"10.11", "11.8"}[w.random.IntN(2)]
	}
	if w.record.Origin != "" {
		w.node(w.record.Origin).version = "10.11" // otherwise the others wait for their upgrade
	}

	// A member that was dead at the start may be the oldest, so all report first.
	for range 30 {
		for _, n := range w.nodes {
			w.agent(n)
		}
	}

	// If the oldest is silent for a minute after its order, a newer one begins a second era. The status must then name the upgrade.
	if !w.settle() && (w.record.Era == 1 || !w.namesAnUpgrade()) {
		w.fail("down: it waits with %+v", w.wait)
	}

	for _, n := range w.nodes {
		_ = w.move(w.anyMember().name, "", false) // most are refused
		w.workAWhile()
		w.end(w.anyMember(), false)
		w.workAWhile()

		w.note("%s is upgraded", n.name)
		w.end(n, true)
		n.version = "11.8"
	}

	if !w.settle() {
		w.fail("down: it waits with %+v after all upgrades", w.wait)
	}
	return w.result(seed)
}

func (w *world) namesAnUpgrade() bool {
	needsUpgrade := func(m wire.StorageMember) bool { return strings.Contains(m.Reason, "upgrade it to") }
	return slices.ContainsFunc(Members("rows", w.record, w.facts()), needsUpgrade)
}

// runTwoMembers lets the agent of the active member die while only two members run, and the standby's reports lag.
// To the leader, that looks like the loss of the active member's disk. But its server goes on, and acknowledges commits.
func runTwoMembers(seed uint64, flaw flaw) error {
	w := newWorld(seed, flaw)
	w.settle()

	active := w.node(w.record.Active)
	var standbys []*node
	for _, m := range w.record.Members {
		if m.Node != active.name {
			standbys = append(standbys, w.node(m.Node))
		}
	}

	// Only the active member reports the view without the third.
	standbys[0].isHung = true
	w.end(standbys[1], true)
	standbys[1].isHung = true
	w.workUntil(func() bool { return w.record.Member(standbys[1].name).Away })

	w.note("the agent of %s ends", active.name)
	active.agentUp = false
	w.workUntil(func() bool { return w.record.Member(standbys[0].name).Order.Action == Stop })

	w.mend(standbys[0])
	w.mend(standbys[1])
	for range 1000 {
		w.work()
	}

	if !w.settle() {
		w.fail("down: it waits with %+v", w.wait)
	}
	return w.result(seed)
}
