package groups

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/locality"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// fleet has a fixture for each node, with that node's Hub and cluster.
type fleet []*fixture

// newFleet returns nodes n1, n2 and so on. Node n1 has the sources cam-1a, cam-1b and so on.
func newFleet(t *testing.T, nodes, sourcesEach int) fleet {
	f := fleet{newFixture(t)}
	for i := 1; i <= nodes; i++ {
		node, cluster := wire.NodeName(fmt.Sprint("n", i)), wire.ClusterName(fmt.Sprint("c", i))
		if i > 1 {
			f[0].do(state.RegisterNode{Node: wire.Node{Name: node, Tags: []wire.NodeTag{"t1"}}})
			f = append(f, f[0].addCluster(cluster, "t1", 1))
			f[i-1].Hub = f[0].hub(node)
		}
		f[0].do(state.AssignOwner{Item: state.Item{Cluster: cluster}, Owner: node})
		for j := range sourcesEach {
			f[i-1].mapSource(wire.SourceID(fmt.Sprintf("cam-%d%c", i, 'a'+j)), withGroups)
		}
	}

	return f
}

// joinAs connects a consumer of group g whose ID consists of one letter.
func (fx *fixture) joinAs(letter string) *Consumer {
	fx.t.Helper()
	c, _, err := fx.Open(fx.t.Context(), wire.Consume{Consumer: strings.Repeat(letter, 16), Sources: []string{"cam-*"}, Group: "g", KeepLast: 100})
	fx.must(err)

	return c
}

// awaitShares waits until each consumer has that many sources, of which remote are read on another node.
func (f fleet) awaitShares(want map[string]int, remote int) {
	t := f[0].t
	t.Helper()
	testkit.Until(t, "the shares", func() error {
		got, gotRemote := map[string]int{}, 0
		for _, fx := range f {
			s, err := clusterpool.Groups(fx.cluster).GroupOwners(t.Context(), "g")
			fx.must(err)
			for _, source := range s.Sources {
				got[fmt.Sprintf("%.1s", source.Owner)]++
			}
			cluster, _ := fx.state.View().Cluster(fx.cluster.Name())
			gotRemote += len(locality.Remote(fx.state.View(), cluster, s))
		}
		if !maps.Equal(got, want) || gotRemote != remote {
			return fmt.Errorf("got %v with %d remote, want %v with %d", got, gotRemote, want, remote)
		}
		return nil
	})
}

func TestSourcesAreSharedAcrossClustersAndComeHome(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3, 2)
	defer f[0].joinAs("a").Close(false)
	f.awaitShares(map[string]int{"a": 6}, 4)
	defer f[1].joinAs("b").Close(false)
	third := f[2].joinAs("c")
	f.awaitShares(map[string]int{"a": 2, "b": 2, "c": 2}, 0)

	third.Close(false)
	f.awaitShares(map[string]int{"a": 3, "b": 3}, 2)

	third = f[2].joinAs("d")
	defer third.Close(false)
	f[2].mapSource("cam-new", withGroups)
	f.awaitShares(map[string]int{"a": 2, "b": 2, "d": 3}, 0)
	f[2].put("cam-new", 1)
	f[2].want(third, 1)
}

func TestSourcesOfAnExpiredConsumerGoToOtherNodes(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	f := newFleet(t, 3, 2)
	dead := f[0].joinAs("a")
	defer f[1].joinAs("b").Close(false)
	defer f[2].joinAs("c").Close(false)
	f.awaitShares(map[string]int{"a": 2, "b": 2, "c": 2}, 0)

	dead.Close(true)
	for _, fx := range f {
		fx.must(fx.rdb.ZAdd(t.Context(), "framedb:consumers", redis.Z{Member: "g " + dead.self.ID}).Err())
		fx.runKeeper()
	}
	f.awaitShares(map[string]int{"b": 3, "c": 3}, 2)
}

func TestSourceGetsAnOwnerWhileTheFirstConsumerIsAway(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 2, 2)
	first := f[0].joinAs("a")
	defer f[1].joinAs("b").Close(false)
	f.awaitShares(map[string]int{"a": 2, "b": 2}, 0)

	first.Close(true)
	f[1].mapSource("cam-new", withGroups)
	f.awaitShares(map[string]int{"a": 2, "b": 3}, 0)
}

func TestConsumerOnADrainingNodeKeepsOnlyLocalSources(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	f := newFleet(t, 3, 2)
	defer f[0].joinAs("a").Close(false)
	defer f[1].joinAs("b").Close(false)
	f.awaitShares(map[string]int{"a": 3, "b": 3}, 2)

	f[0].do(state.DrainNode{Name: "n2", Draining: true})
	f.awaitShares(map[string]int{"a": 4, "b": 2}, 2)
	f[0].do(state.DrainNode{Name: "n2"})
	f.awaitShares(map[string]int{"a": 3, "b": 3}, 2)
}
