//go:build !race

package copies

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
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
	if !w.workUntil(func() bool { return w.isWhole() && !slices.ContainsFunc(w.record.Members, hasBadPage) }) {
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

	w.mustServeAgain()
	return w.result(seed)
}
