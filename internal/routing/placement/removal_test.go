package placement

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func (s *site) reassign(cmd state.ReassignSource) (wire.Mapping, error) {
	_, err := s.Propose(s.t.Context(), "", cmd)
	return wire.Mapping{}, err
}

// remove removes clusters as the API does, and returns how many mappings each cluster has afterwards.
func (s *site) remove(names ...wire.ClusterName) (string, error) {
	_, err := s.mover.Planner.Clear(s.View, s.reassign, names...)
	for _, name := range names {
		if err == nil {
			s.do(state.RemoveCluster{Name: name})
		}
	}

	var counts []int
	for _, c := range s.View().Clusters() {
		counts = append(counts, s.View().CountMappingsTo(c.Name))
	}
	return fmt.Sprint(counts), err
}

func (s *site) addSources(c wire.ClusterName, count int, metadata string) {
	for i := range count {
		s.do(state.CreateMapping{Source: wire.SourceID(fmt.Sprintf("%s-plain-%d", c, i)), NodeTag: "site", Cluster: c, Metadata: []byte(metadata)})
	}
}

func TestRemovalMovesSourcesByThePlannersRule(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*site)
		want    string // the mappings of c1, c2 and so on
	}{
		"groups avoid a cluster that evicts": {func(s *site) {
			s.addCluster("c4", "n2", evicting)
			s.addSources("c1", 4, `{"groups":true}`)
		}, "[0 2 2 0]"},
		"a local source avoids a cluster with backup": {func(s *site) {
			s.addCluster("c4", "n2", wire.ClusterSpec{Replicas: 1, Quorum: 1, Backup: true})
			s.addSources("c1", 4, `{"groups":true,"local_source":true}`)
		}, "[0 2 2 0]"},
		"a dead node gets nothing": {func(s *site) {
			s.addSources("c1", 2, `{}`)
			s.dead["n2"] = true
		}, "[0 0 2]"},
		"cameras go to the node with the fewest": {func(s *site) {
			s.addCameras("c1", 2)
			s.addCameras("c2", 2)
			s.addSources("c3", 5, `{}`)
		}, "[0 2 7]"},
		"a full node is better than a dead one": {func(s *site) {
			s.addCameras("c1", 1)
			s.addCameras("c3", 3)
			s.dead["n2"] = true
		}, "[0 0 4]"},
		"a dead node is better than none": {func(s *site) {
			s.addCameras("c1", 2)
			s.dead["n2"], s.dead["n3"] = true, true
		}, "[0 1 1]"},
	} {
		s := newSite(t, 3)
		c.prepare(s)

		if got, err := s.remove("c1"); got != c.want || err != nil {
			t.Errorf("%s: got %s and %v, want %s", name, got, err, c.want)
		}
	}
}

var evicting = wire.ClusterSpec{Replicas: 1, Quorum: 1, MaxMemory: 1 << 30, MaxMemoryPolicy: "allkeys-lru"}

func TestRemovalIsRefusedIfNoOtherClusterSuits(t *testing.T) {
	s := newSite(t, 0)
	s.addCluster("c4", "n2", evicting)
	s.addSources("c1", 1, `{}`)
	s.addCameras("c3", 1)

	got, err := s.remove("c1", "c2", "c3")
	if got != "[1 0 1 0]" || !errors.Is(err, wire.ErrConflict) || !strings.Contains(err.Error(), "source unmap c3-0") {
		t.Errorf("got %s and %v, want no change and the remedy", got, err)
	}
	if got, err := s.remove("c1", "c2", "c3", "c4"); got != "[0 0 0 0]" || err != nil {
		t.Errorf("without any other cluster: got %s and %v, want the sources unmapped", got, err)
	}
}

func TestClearingLeavesPlainSourcesToTheStore(t *testing.T) {
	s := newSite(t, 0)
	s.addSources("c1", 3, `{"groups":true}`)

	if moved, err := s.mover.Planner.Clear(s.View, s.reassign, "c1"); len(moved) > 0 || err != nil {
		t.Errorf("got %d proposals and %v, want none", len(moved), err)
	}
}

func TestClearingPlansAgainAfterAChange(t *testing.T) {
	s := newSite(t, 0)
	s.addCameras("c1", 1)
	views := []*state.View{s.View()}
	s.do(state.RemoveCluster{Name: "c2"})
	views = append(views, s.View())

	_, err := s.mover.Planner.Clear(func() *state.View {
		v := views[0]
		views = views[1:]
		return v
	}, s.reassign, "c1")
	if got := s.View().CountMappingsTo("c3"); got != 1 || err != nil {
		t.Errorf("got %d mappings on c3 and %v, want 1", got, err)
	}
}
