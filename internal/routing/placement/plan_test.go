package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

const layoutsPerTest = 500

// randomLayout returns the same layout for the same seed. A plain one has one open cluster on
// each node, no limits, and only placed sources.
func randomLayout(seed uint64, plain bool) (l layout) {
	random := rand.New(rand.NewPCG(seed, 0))
	sometimes := func() bool { return !plain && random.IntN(4) == 0 }

	for i := range 2 + random.IntN(6) {
		c := &cluster{name: wire.ClusterName(fmt.Sprint("c", i)), node: &node{}, open: !sometimes()}
		if i > 0 && sometimes() {
			c.node = l[i-1].node
		}
		if sometimes() {
			c.node.maxCameras = 1 + random.IntN(8)
		}
		if sometimes() {
			c.refuses = kind(random.IntN(int(camera)))
		}

		for j := range random.IntN(25) {
			k := kind(random.IntN(int(kinds))) &^ c.refuses
			c.count(k, 1)
			if !sometimes() {
				c.movable[k] = append(c.movable[k], &wire.Mapping{Source: wire.SourceID(fmt.Sprint(i, "-", j)), Cluster: c.name})
			}
		}
		l = append(l, c)
	}
	return l
}

// checkMoves tests what holds for every plan.
func checkMoves(t *testing.T, seed uint64, moves []move) {
	t.Helper()
	moved := map[wire.SourceID]bool{}
	for _, m := range moves {
		switch limit := m.to.node.maxCameras; {
		case moved[m.Source] || m.to.name == m.Cluster:
			t.Fatalf("seed %d: %s moves twice, or to its own cluster", seed, m.Source)
		case !m.to.open || m.to.refuses&m.kind != 0:
			t.Fatalf("seed %d: %s moves to %s, which cannot take it", seed, m.Source, m.to.name)
		case m.kind.isCamera() && limit > 0 && m.to.node.cameras > limit:
			t.Fatalf("seed %d: %s got %d cameras, want at most %d", seed, m.to.name, m.to.node.cameras, limit)
		}
		moved[m.Source] = true
	}
}

func TestVacateSpreadsAllSourcesThatFindRoom(t *testing.T) {
	for seed := range uint64(layoutsPerTest) {
		l := randomLayout(seed, false)
		for _, c := range l {
			c.open = c.open && c.node != l[0].node
		}
		placed := len(slices.Concat(l[0].movable[:]...))

		moves, stranded := l.vacate(l[0])
		checkMoves(t, seed, moves)
		if got := len(moves) + len(stranded); got != placed {
			t.Fatalf("seed %d: got a plan for %d sources, want %d", seed, got, placed)
		}

		for _, c := range l {
			for _, m := range stranded {
				if c.takes(m.kind) {
					t.Fatalf("seed %d: %s is stranded, although %s has room", seed, m.Source, c.name)
				}
			}
			for _, m := range moves {
				if c.refuses == 0 && c.takes(m.kind) && m.to.load(m.kind) > c.load(m.kind)+1 {
					t.Fatalf("seed %d: %s moves to %s, although %s is emptier", seed, m.Source, m.to.name, c.name)
				}
			}
		}
	}
}

func TestBalanceKeepsLimitsAndLeavesNothingToDo(t *testing.T) {
	for seed := range uint64(layoutsPerTest) {
		l := randomLayout(seed, false)
		checkMoves(t, seed, l.balance())

		for _, from := range l {
			for _, to := range l {
				for k := range kinds {
					possible := from.open && len(from.movable[k]) > 0 && to.takes(k)
					useful := from.load(k) > to.load(k)+1 || (k.isCamera() && from.node.isOverLimit())
					if possible && useful {
						t.Fatalf("seed %d: a source should still move from %s to %s", seed, from.name, to.name)
					}
				}
			}
		}
	}
}

// fewestMoves counts what exceeds the even shares, if the fullest clusters keep the larger ones.
func fewestMoves(l layout, k kind) (moves int) {
	var loads []int
	total := 0
	for _, c := range l {
		loads = append(loads, c.load(k))
		total += c.load(k)
	}
	slices.Sort(loads)

	for i, load := range loads {
		share := (total + i) / len(l)
		moves += max(0, load-share)
	}
	return moves
}

func TestBalanceMakesTheFewestMoves(t *testing.T) {
	for seed := range uint64(layoutsPerTest) {
		l := randomLayout(seed, true)
		want := fewestMoves(l, camera) + fewestMoves(l, 0)

		if got := len(l.balance()); got != want {
			t.Fatalf("seed %d: got %d moves, want %d", seed, got, want)
		}
		if left := fewestMoves(l, camera) + fewestMoves(l, 0); left != 0 {
			t.Fatalf("seed %d: got a layout that needs %d more moves, want an even one", seed, left)
		}
	}
}
