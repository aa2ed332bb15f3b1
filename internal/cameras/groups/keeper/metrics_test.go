package keeper

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

func TestMetricsAreSummedByGroup(t *testing.T) {
	t.Parallel()
	m := newGroupMetrics("c1", true)
	m.set(map[wire.GroupName]groupstore.GroupState{"g": {Sources: []groupstore.GroupSource{
		{Source: "cam-1", Waiting: 2, Dropped: 1, Acknowledged: 5, Oldest: time.Unix(90, 0)},
		{Source: "cam-2", Waiting: 3, Dropped: 4, Lost: 1, Oldest: time.Unix(70, 0)},
		{Source: "cam-3", Failed: 2, WithoutSize: 3},
	}}}, nil, nil)
	m.at = time.Unix(100, 0)
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(m)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, family := range families {
		for _, series := range family.GetMetric() {
			name := strings.TrimPrefix(family.GetName(), "framedb_group_")
			for _, label := range series.GetLabel() {
				name += " " + label.GetValue()
			}
			if value := series.GetCounter().GetValue() + series.GetGauge().GetValue(); value != 0 {
				got[name] = value
			}
		}
	}
	want := map[string]float64{
		"frames_total c1 g acknowledged": 5, "frames_total c1 g dropped": 5, "frames_total c1 g failed": 2, "frames_total c1 g lost": 1,
		"frames_total c1 g without_size": 3, "lag_frames c1 g": 5, "lag_seconds c1 g": 30,
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestMetricsHaveNoAgeForAnEndedRun(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.join("g", "cam-1")
	wantSeries := func(want int) {
		t.Helper()
		for _, summed := range []bool{false, true} {
			owner := fx.newReconciler(summed)
			fx.reconcile(owner, fx.state.View())
			registry, got := prometheus.NewPedanticRegistry(), 0
			registry.MustRegister(owner.metrics)
			families, err := registry.Gather()
			fx.must(err)
			for _, family := range families {
				if strings.HasSuffix(family.GetName(), "_last_frame_seconds") {
					got += len(family.GetMetric())
				}
			}
			if got != want {
				t.Errorf("summed %v: %d series, want %d", summed, got, want)
			}
		}
	}
	_, _, err := fx.groups.UpdateRunAfter(t.Context(), "cam-1", groupstore.RunUpdate{ID: "r", Begin: true}, groupstore.Progress{})
	fx.must(err)
	fx.put("cam-1", 1)
	wantSeries(2)
	_, _, err = fx.groups.UpdateRunAfter(t.Context(), "cam-1", groupstore.RunUpdate{ID: "r", Frames: 1, Close: true}, groupstore.Progress{})
	fx.must(err)
	wantSeries(0)
	testkit.Until(t, "a frame after the run", func() error { // times count in milliseconds
		fx.put("cam-1", 2)
		ends, err := fx.groups.RunEnds(t.Context())
		fx.must(err)
		states, err := fx.groups.SourceStates(t.Context())
		if err == nil && ends.Ended("cam-1", states[0].Newest) {
			err = fmt.Errorf("it is of %v, like the end", states[0].Newest)
		}
		return err
	})
	wantSeries(2)
}

func TestMetricsCountSourcesThatAreReadOnAnotherNode(t *testing.T) {
	t.Parallel()
	local := newFixture(t)
	local.do(state.RegisterNode{Node: wire.Node{Name: "n2", Tags: []wire.NodeTag{"t1"}}})
	remote := local.addCluster("c2", "t1")
	local.do(state.AssignOwner{Item: state.Item{Cluster: "c1"}, Owner: "n1"}, state.AssignOwner{Item: state.Item{Cluster: "c2"}, Owner: "n2"})

	for fx, want := range map[*fixture]float64{local: 0, remote: 3} {
		var sources []wire.SourceID
		for i := range 3 {
			source := wire.SourceID(fmt.Sprint("cam-", fx.cluster.Name(), "-", i))
			fx.do(mapping(source, "t1", fx.cluster.Name()))
			sources = append(sources, source)
		}
		fx.join("g", sources...)

		owner := fx.newReconciler(false)
		fx.reconcile(owner, fx.state.View())
		registry := prometheus.NewPedanticRegistry()
		registry.MustRegister(owner.metrics)
		families, err := registry.Gather()
		fx.must(err)

		got := -1.0
		for _, family := range families {
			if family.GetName() == "framedb_group_remote_sources" {
				got = family.GetMetric()[0].GetGauge().GetValue()
			}
		}
		if got != want {
			t.Errorf("cluster %s: got %v, want %v", fx.cluster.Name(), got, want)
		}
	}
}
