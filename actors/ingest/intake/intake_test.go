package intake

import (
	"encoding/json"
	"errors"
	"log/slog"
	"testing"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

// fixture is a store, and an Intake of node n1 over it.
type fixture struct {
	*Intake
	t     *testing.T
	state *storetest.Store
}

func newFixture(t *testing.T) *fixture {
	fx := &fixture{t: t, state: storetest.New()}
	sentinels := sentinel.New(sentinel.Config{})
	fx.Intake = New(Config{
		Node: "n1", View: fx.state.View, Sentinels: sentinels, Logger: slog.New(slog.DiscardHandler),
		Objects: func(wire.FrameDBID) *objects.Store { return nil },
	})
	t.Cleanup(func() { fx.Close(); sentinels.Close() })
	fx.do(state.RegisterNode{Node: wire.Node{Name: "n1", Tags: []wire.NodeTag{"t1", "t2"}}})
	fx.do(state.CreateClusters{Names: []wire.ClusterName{"c1"}, Spec: wire.ClusterSpec{NodeTag: "t1", Replicas: 1, Quorum: 1}})
	fx.do(state.CreateClusters{Names: []wire.ClusterName{"c2"}, Spec: wire.ClusterSpec{NodeTag: "t2", Replicas: 1, Quorum: 1}})
	fx.do(state.CreateMapping{Source: "cam", NodeTag: "t1", Metadata: json.RawMessage(`{"sizes":["8x8"],"ref_count":0}`)})
	fx.do(state.CreateMapping{Source: "cam", NodeTag: "t2", Metadata: json.RawMessage(`{"sizes":"all","ref_count":-1}`)})
	return fx
}

func (fx *fixture) do(cmd state.Command) {
	fx.t.Helper()
	fx.state.Must(fx.t, cmd)
}

func TestRouteFollowsMappingChanges(t *testing.T) {
	fx := newFixture(t)
	var failure *wire.Error
	if _, err := fx.Route("nobody"); !errors.As(err, &failure) || failure.Code != wire.CodeNotFound || failure.Field != "source" {
		t.Errorf("an unknown source: %v", err)
	}
	r, err := fx.Route("cam")
	if err != nil || len(r.Targets) != 2 {
		t.Fatalf("route %+v, %v", r, err)
	}
	one, two := r.Targets[0], r.Targets[1]
	if one.Name != ingest.OfTag("t1") || one.NodeTag != "t1" || len(one.Sizes) != 1 || one.RefCount == nil || *one.RefCount != 0 || one.Storage {
		t.Errorf("target %+v", one)
	}
	if two.Name != ingest.OfTag("t2") || two.Sizes != nil || two.RefCount != nil {
		t.Errorf("metadata that are of no use ask for something: %+v", two)
	}
	again, _ := fx.Route("cam")
	if &again.Targets[0] != &r.Targets[0] {
		t.Error("an unchanged route was resolved again")
	}
	if again.Targets[0].Destination != one.Destination || one.Destination == two.Destination {
		t.Error("a cluster has not one destination")
	}
	fx.do(state.PutIngestion{Source: "cam", Spec: wire.IngestionSpec{Ack: "replicated:2", RefCount: 3, TTL: 1 << 50, Linger: 7, BatchFrames: 9, Sizes: []string{"4x4"}}})
	r, _ = fx.Route("cam")
	s := r.Settings
	if s.Ack != "replicated:2" || s.RefCount != 3 || s.Linger != 7 || s.BatchFrames != 9 || s.Sizes[0] != "4x4" {
		t.Errorf("settings %+v", s)
	}
	fx.Route("new")
	for n, tag := range []wire.NodeTag{"t1", "t2"} {
		fx.do(state.CreateMapping{Source: "new", NodeTag: tag})
		if r, err := fx.Route("new"); len(r.Targets) != n+1 {
			t.Errorf("route %+v, %v", r, err)
		}
	}
	fx.do(state.CreateStorage{ID: "disk", Spec: wire.StorageSpec{NodeTag: "t1"}})
	fx.do(state.PutIngestion{Source: "cam", Spec: wire.IngestionSpec{Target: "disk"}})
	if r, _ = fx.Route("cam"); len(r.Targets) != 1 || r.Targets[0].Name != ingest.OfFrameDB("disk") || !r.Targets[0].Storage {
		t.Errorf("route %+v", r)
	}
}

func TestInputsBelongToLocalNode(t *testing.T) {
	fx := newFixture(t)
	fx.do(state.PutIngestion{Source: "cam", Spec: wire.IngestionSpec{
		Queue:     &wire.IngestQueue{Kind: wire.QueueStream, Cluster: "c1", Key: "q", Group: "g"},
		Directory: &wire.IngestDirectory{Node: "n1", Path: "/in", Pattern: "*.jpg", Done: "/out"},
	}})
	fx.do(state.PutIngestion{Source: "other", Spec: wire.IngestionSpec{Directory: &wire.IngestDirectory{Node: "n2", Path: "/in"}}})
	dir := input{"cam", builtinInput{fx.Intake, ingest.Input{Kind: ingest.InputDirectory, Path: "/in", Glob: "*.jpg", After: ingest.AfterMove, Done: "/out"}}}
	if got := fx.inputs(fx.state.View()); len(got) != 1 || !got[dir] {
		t.Errorf("nobody owns the cluster, and the inputs are %+v", got)
	}
	fx.do(state.AssignOwner{Item: state.Item{Cluster: "c1"}, Owner: "n1"})
	queue := input{"cam", builtinInput{fx.Intake, ingest.Input{Kind: ingest.InputStream, Cluster: "c1", Key: "q", Group: "g"}}}
	if got := fx.inputs(fx.state.View()); len(got) != 2 || !got[dir] || !got[queue] {
		t.Errorf("inputs %+v", got)
	}
}

// A source that writes nowhere is in trouble before its first frame comes.
func TestInputsReportProblems(t *testing.T) {
	fx := newFixture(t)
	for _, f := range []*ingest.Fetcher{
		{Source: "nobody", Input: ingest.Input{Kind: ingest.InputDirectory, Path: "/in"}},
		{Source: "cam", Input: ingest.Input{Kind: ingest.InputList, Cluster: "c1", Key: "q"}},
	} {
		fx.fetchers[&builtinFetcher{fx.Intake, f}] = true
	}
	got := fx.Inputs()
	if len(got) != 2 || got[0].Source != "cam" || got[0].Queue.Key != "q" || got[0].Trouble != "" {
		t.Fatalf("inputs %+v", got)
	}
	if got[1].Directory.Path != "/in" || got[1].Directory.Node != "n1" || got[1].Trouble == "" {
		t.Errorf("input %+v", got[1])
	}
}
