package capture

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/actors/ingest/intake"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestCameraRunsOnlyWhileItsOwnerIsConfirmed(t *testing.T) {
	store := storetest.New()
	var staleness atomic.Int64
	cameras := newCameras(t, Config{
		View: store.View, FFmpeg: filepath.Join(t.TempDir(), "absent"),
		Staleness: func() time.Duration { return time.Duration(staleness.Load()) },
	})

	sentinels := sentinel.New(sentinel.Config{})
	defer sentinels.Close()
	fx := intake.New(intake.Config{
		Node: "n1", View: store.View, Sentinels: sentinels, Logger: cameras.cfg.Logger, Kinds: []intake.Kind{cameras.InputOf},
	})
	defer fx.Close()

	store.Must(t, state.RegisterNode{Node: wire.Node{Name: "n1", Tags: []wire.NodeTag{"t1"}}})
	store.Must(t, state.CreateClusters{Names: []wire.ClusterName{"c1"}, Spec: wire.ClusterSpec{NodeTag: "t1", Replicas: 1, Quorum: 1}})
	store.Must(t, state.CreateMapping{Source: "cam", NodeTag: "t1"})
	store.Must(t, state.PutIngestion{Source: "cam", Spec: wire.IngestionSpec{Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1:9/main"}}})
	row, _ := store.View().Ingestion("cam")
	if got := cameras.InputOf(store.View(), row); got != nil {
		t.Errorf("nobody owns the cluster, and the input is %+v", got)
	}
	store.Must(t, state.AssignOwner{Item: state.Item{Cluster: "c1"}, Owner: "n1"})
	store.Must(t, state.RegisterNode{Node: wire.Node{Name: "n2", Tags: []wire.NodeTag{"t1"}}})
	service := newService(t, fx)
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
			store := storetest.New()
			cameras := newCameras(t, Config{View: store.View, Staleness: func() time.Duration { return time.Hour }})

			store.Must(t, state.RegisterNode{Node: wire.Node{Name: "n1", Driver: c.driver, Tags: []wire.NodeTag{"site"}}})
			store.Must(t, state.RegisterNode{Node: wire.Node{Name: "n2", Driver: c.driver, Tags: []wire.NodeTag{c.otherTag}}})
			store.Must(t, state.CreateClusters{Names: []wire.ClusterName{"c3"}, Spec: wire.ClusterSpec{NodeTag: "site", Replicas: 1, Quorum: 1, Backup: c.backup, Node: c.node}})
			store.Must(t, state.CreateMapping{Source: "gate", NodeTag: "site", Cluster: "c3", Placed: c.placed})
			store.Must(t, state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1:9/main"}}})

			if got := (&fetcher{Cameras: cameras, source: "gate"}).isConfirmed(); got != c.goesOn {
				t.Errorf("the camera goes on: got %v, want %v", got, c.goesOn)
			}
		})
	}
}
