package state_test

import (
	"bytes"
	"testing"

	"github.com/framedb/framedb/raftstore/state"
)

func TestFeatureLevelNeverFallsAndSurvivesASnapshot(t *testing.T) {
	l := newLog()
	if l.View().HasFleet() {
		t.Fatal("an empty state has the rules of data format 5")
	}
	must(t, l.request(t, "", state.RecordFeatureLevel{Level: state.FleetLevel}))
	must(t, l.request(t, "", state.RecordFeatureLevel{Level: state.FleetLevel - 1}))

	var snapshot bytes.Buffer
	if _, err := l.Snapshot().WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	restored := state.New()
	if err := restored.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}

	if v := restored.View(); !v.HasFleet() {
		t.Errorf("got level %d, want %d", v.FeatureLevel(), state.FleetLevel)
	}
}
