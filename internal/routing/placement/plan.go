package placement

import (
	"cmp"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// layout is the input of the plans: the clusters of one node tag, by name. A plan changes the
// counts of the layout as if its moves were made, and does nothing else.
type layout []*cluster

// node is shared by the node's clusters, also on other tags.
type node struct {
	name       wire.NodeName
	cameras    int // all that it decodes, placed or not
	maxCameras int // 0 for no limit
}

func (n *node) isFull() bool      { return n.maxCameras > 0 && n.cameras >= n.maxCameras }
func (n *node) isOverLimit() bool { return n.maxCameras > 0 && n.cameras > n.maxCameras }

type cluster struct {
	name    wire.ClusterName
	node    *node
	open    bool // it can take frames now, and its node takes work
	suspect bool // it fails cameras, or has lately, although the probes may show nothing
	refuses kind // withGroups, local, both or neither
	sources int  // its mappings, except those of stages
	cameras int  // those of them that decide where a camera runs
	// movable holds the placed sources that may move now.
	movable [kinds][]*wire.Mapping
}

// kind is a set of flags. For a plan, all sources of one kind are alike.
type kind int

const (
	withGroups kind = 1 << iota
	local
	camera // the cluster's node decodes the source's camera
	kinds
)

func (k kind) isCamera() bool { return k&camera != 0 }

func (c *cluster) takes(k kind) bool {
	return c.open && c.refuses&k == 0 && !(k.isCamera() && c.node.isFull())
}

// load is what plans make even. Cameras cost a node's processors, and are counted apart from
// the other sources, which only cost a cluster's memory.
func (c *cluster) load(k kind) int {
	if k.isCamera() {
		return c.node.cameras
	}
	return c.sources - c.cameras
}

func (c *cluster) count(k kind, n int) {
	c.sources += n
	if k.isCamera() {
		c.cameras += n
		c.node.cameras += n
	}
}

// move takes a source from the cluster of its mapping to another one. to is nil if none has room.
type move struct {
	*wire.Mapping
	kind kind
	to   *cluster
}

// best returns the cluster that sorts first among those that take a kind, or nil.
func (l layout) best(k kind, compare func(a, b *cluster) int) (best *cluster) {
	for _, c := range l {
		if c.takes(k) && (best == nil || compare(c, best) < 0) {
			best = c
		}
	}
	return best
}

// byCameras is the order for a new mapping, which may get its camera only afterwards.
func byCameras(a, b *cluster) int {
	return cmp.Or(cmp.Compare(a.node.cameras, b.node.cameras), cmp.Compare(a.sources, b.sources))
}

// emptiest returns the destination of a source that moves, or nil. A suspect cluster is the last resort.
// Otherwise it would be the first choice, once its cameras have left.
func (l layout) emptiest(k kind) *cluster {
	emptier := byLoad(k)
	return l.best(k, func(a, b *cluster) int {
		switch {
		case a.suspect == b.suspect:
			return emptier(a, b)
		case a.suspect:
			return 1
		}
		return -1
	})
}

func byLoad(k kind) func(a, b *cluster) int {
	return func(a, b *cluster) int { return cmp.Or(cmp.Compare(a.load(k), b.load(k)), byCameras(a, b)) }
}

// shift moves one source of a kind.
func shift(k kind, from, to *cluster) move {
	last := len(from.movable[k]) - 1
	m := from.movable[k][last]

	from.movable[k] = from.movable[k][:last]
	from.count(k, -1)
	to.movable[k] = append(to.movable[k], m)
	to.count(k, 1)
	return move{m, k, to}
}

// vacate spreads the placed sources of a cluster over the others, for a drain or after a death.
// Cameras come first, and among them those that the fewest clusters take.
func (l layout) vacate(from *cluster) (moves, stranded []move) {
	from.open = false

	for k := kinds - 1; k >= 0; k-- {
		for len(from.movable[k]) > 0 {
			to := l.emptiest(k)
			if to == nil {
				break
			}
			moves = append(moves, shift(k, from, to))
		}

		for _, m := range from.movable[k] {
			stranded = append(stranded, move{Mapping: m, kind: k})
		}
	}
	return moves, stranded
}

// balance returns the fewest moves that make the open clusters even, by source.
func (l layout) balance() (moves []move) {
	latest := map[*wire.Mapping]move{}
	for {
		k, from, to := l.widestGap()
		if from == nil {
			break
		}
		m := shift(k, from, to)
		latest[m.Mapping] = m
	}

	// If clusters refuse some kinds, a source may have been shifted twice.
	for _, m := range latest {
		if m.to.name != m.Cluster {
			moves = append(moves, m)
		}
	}
	slices.SortFunc(moves, func(a, b move) int { return cmp.Compare(a.Source, b.Source) })
	return moves
}

// widestGap returns the move that does most for balance. from is nil if no move helps.
func (l layout) widestGap() (k kind, from, to *cluster) {
	widest := 1 // a move would only turn this gap around
	for candidate := range kinds {
		emptiest := l.emptiest(candidate)
		if emptiest == nil {
			continue
		}

		for _, c := range l {
			if !c.open || len(c.movable[candidate]) == 0 {
				continue
			}
			if candidate.isCamera() && c.node.isOverLimit() {
				return candidate, c, emptiest
			}
			if gap := c.load(candidate) - emptiest.load(candidate); gap > widest {
				widest = gap
				k, from, to = candidate, c, emptiest
			}
		}
	}
	return k, from, to
}
