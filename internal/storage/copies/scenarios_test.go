//go:build !race

package copies

import "slices"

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
