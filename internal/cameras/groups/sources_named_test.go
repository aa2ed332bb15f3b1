package groups

import (
	"fmt"
	"slices"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
)

// sourcesOf takes and acknowledges all frames that wait for a consumer.
func (fx *fixture) sourcesOf(c *Consumer) (sources []wire.SourceID) {
	fx.t.Helper()
	got, err := c.Take(fx.t.Context(), Want{Frames: 50})
	fx.must(err)
	defer got.Release()
	for _, f := range got.List {
		sources = append(sources, f.Source)
	}
	fx.must(c.End(fx.t.Context(), got.ids(), nil))
	return sources
}

func TestSpreadConsumerGetsOnlyItsSources(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "gate", "lobby")
	lobby := fx.join(wire.Consume{Group: "g", Sources: []string{"lobby"}, Spread: true, KeepLast: 10})
	defer lobby.Close(false)
	gate := fx.join(wire.Consume{Group: "g", Sources: []string{"ga*"}, Spread: true, KeepLast: 10})
	defer gate.Close(false)
	fx.put("lobby", 1, 2)
	fx.put("gate", 3)
	if got := fx.sourcesOf(gate); !slices.Equal(got, []wire.SourceID{"gate"}) {
		t.Errorf("the consumer of ga* got frames of %v", got)
	}
	if first := fx.want(lobby, 1, 2); first.Deliveries != 1 {
		t.Errorf("the other consumer's frame has had %d deliveries", first.Deliveries)
	}
}

func TestAgentChecksSourceOfEachFrame(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "gate", "lobby")
	lobby := fx.join(wire.Consume{Group: "g", Sources: []string{"lobby"}})
	defer lobby.Close(false)
	gate := fx.join(wire.Consume{Group: "g", Sources: []string{"gate"}})
	defer gate.Close(false)
	store := clusterpool.Groups(fx.cluster)
	s, err := store.GroupOwners(t.Context(), "g")
	fx.must(err)
	_, err = store.AssignSources(t.Context(), "g", s.Generation, map[wire.SourceID]string{"lobby": gate.self.ID})
	fx.must(err)
	fx.put("lobby", 1)
	if got := fx.sourcesOf(gate); len(got) > 0 {
		t.Errorf("the consumer of gate got frames of %v", got)
	}
	fx.want(lobby, 1)
}

func TestStarSelectsNoStageInAnyGroup(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "gate")
	stage := fx.join(wire.Consume{Group: "detector", Sources: []string{"gate"}, Forward: true})
	defer stage.Close(false)
	for n, spread := range []bool{false, true} {
		g := wire.GroupName(fmt.Sprint("g", n))
		behind := fx.join(wire.Consume{Group: g, Sources: []string{"detector.*"}, Spread: spread})
		star := fx.join(wire.Consume{Group: g, Sources: []string{"*"}, Spread: spread})
		behind.Close(false)
		fx.put("gate", n)
		_, ids := fx.take(stage, 1)
		fx.must(stage.forward(t.Context(), &wire.Forward{ID: ids[0]}, nil))
		if got := fx.sourcesOf(star); !slices.Equal(got, []wire.SourceID{"gate"}) {
			t.Errorf("with spread %v, the consumer of * got frames of %v", spread, got)
		}
		star.Close(false)
	}
}
