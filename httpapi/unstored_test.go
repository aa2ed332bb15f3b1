package httpapi_test

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/raftstore/state"
)

func TestUnstoredVideoIsNotDiscardedWhileItsRecordingGoesOn(t *testing.T) {
	discards := 0
	a := newAPI(t, func(cfg *httpapi.Config) {
		cfg.DiscardUnstored = func(wire.RecordingOf) []wire.WaitingSegments {
			discards++
			return nil
		}
	})
	a.store.must(t, state.RegisterNode{Node: wire.Node{Name: "n1", Tags: []wire.NodeTag{"site"}}})
	a.store.must(t, state.CreateStorage{ID: "archive", Spec: wire.StorageSpec{NodeTag: "site"}})
	a.store.must(t, state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "archive"}}})

	a.do("DELETE", "/v1/unstored?source=gate", "").want(t, 409)
	a.store.must(t, state.DeleteIngestion{Source: "gate"})
	a.do("DELETE", "/v1/unstored?source=gate", "").want(t, 200)

	if discards != 1 {
		t.Errorf("got %d discards, want one after the stop", discards)
	}
}

func TestDrainWaitsForVideoThatMayBeOnTheNode(t *testing.T) {
	a := newAPI(t, func(cfg *httpapi.Config) {
		cfg.Members = func() []wire.Member { return []wire.Member{{Name: "n1", Alive: true}, {Name: "n2", Alive: true}} }
		cfg.Unstored = func() []wire.WaitingSegments {
			return []wire.WaitingSegments{{Node: "n1", Source: "gate", Instance: "archive", Segments: 2}}
		}
	})
	a.store.must(t, state.RegisterNode{Node: wire.Node{Name: "n1"}})
	a.store.must(t, state.RegisterNode{Node: wire.Node{Name: "n2", Address: "127.0.0.1:9"}})

	for node, want := range map[string]string{"n1": "has yet to store 2 segments", "n2": "video may wait on its disk"} {
		got := decoded[wire.DrainStatus](t, a.do("GET", "/v1/nodes/"+node+"/drain", "").want(t, 200))
		if len(got.Pending) != 1 || !strings.Contains(got.Pending[0].Reason, want) {
			t.Errorf("%s: got %+v, want it to wait with %q", node, got, want)
		}
	}
}
