package keeper

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/groupstore"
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
