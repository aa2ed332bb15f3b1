package intake

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

func TestCameraRunsOnlyWhileItsOwnerIsConfirmed(t *testing.T) {
	fx := newFixture(t)
	var staleness atomic.Int64
	fx.cfg.FFmpeg, fx.cfg.Staleness = filepath.Join(t.TempDir(), "absent"), func() time.Duration { return time.Duration(staleness.Load()) }
	fx.do(state.PutIngestion{Source: "cam", Spec: wire.IngestionSpec{Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1:9/main"}}})
	if got := fx.inputs(fx.state.View()); len(got) != 0 {
		t.Errorf("nobody owns the cluster, and the inputs are %+v", got)
	}
	fx.do(state.AssignOwner{Item: state.Item{Cluster: "c1"}, Owner: "n1"})
	fx.do(state.RegisterNode{Node: wire.Node{Name: "n2", Tags: []wire.NodeTag{"t1"}}})
	service, err := ingest.New(ingest.Config{Router: fx, Agent: "n1", SpoolDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); fx.Fetch(ctx, service) }()
	defer func() { cancel(); <-done }()
	for i, cause := range []string{"ffmpeg is not installed on n1", "the leader is unreachable", "ffmpeg is not installed on n1"} {
		staleness.Store(int64(i%2) * int64(maxStaleness))
		testkit.Until(t, cause, testkit.Holds(func() bool {
			inputs := fx.Inputs()
			return len(inputs) == 1 && inputs[0].Camera.Cause == cause
		}))
	}
}

func TestCameraNeedsALeaderOnlyIfItCouldBeTakenOver(t *testing.T) {
	for name, c := range map[string]struct {
		otherTag wire.NodeTag
		driver   string
		backup   bool
		placed   bool
		node     wire.NodeName
		goesOn   bool
	}{
		"alone on its tag":            {otherTag: "other", goesOn: true},
		"placed, alone on its tag":    {otherTag: "other", placed: true, goesOn: true},
		"a cluster of its node":       {otherTag: "site", node: "n1", goesOn: true},
		"placed on such a cluster":    {otherTag: "site", node: "n1", placed: true},
		"a shared tag":                {otherTag: "site", driver: "process"},
		"a backup on the node's disk": {otherTag: "site", driver: "process", backup: true, goesOn: true},
		"a backup on a pod's volume":  {otherTag: "site", driver: "kubernetes", backup: true},
	} {
		t.Run(name, func(t *testing.T) {
			fx := newFixture(t)
			fx.cfg.Staleness = func() time.Duration { return time.Hour }

			fx.do(state.RegisterNode{Node: wire.Node{Name: "n1", Driver: c.driver, Tags: []wire.NodeTag{"site"}}})
			fx.do(state.RegisterNode{Node: wire.Node{Name: "n2", Driver: c.driver, Tags: []wire.NodeTag{c.otherTag}}})
			fx.do(state.CreateClusters{Names: []wire.ClusterName{"c3"}, Spec: wire.ClusterSpec{NodeTag: "site", Replicas: 1, Quorum: 1, Backup: c.backup, Node: c.node}})
			fx.do(state.CreateMapping{Source: "gate", NodeTag: "site", Cluster: "c3", Placed: c.placed})
			fx.do(state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1:9/main"}}})

			if got := fx.isConfirmed("gate"); got != c.goesOn {
				t.Errorf("the camera goes on: got %v, want %v", got, c.goesOn)
			}
		})
	}
}
