package recorder

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"
	"testing"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

var gateInArchive = folderInfo{Source: "gate", Record: wire.IngestRecord{Instance: "archive"}}

// startHub returns the groups of a cluster with the source "gate". No consumer expires there.
func startHub(t *testing.T, store *storetest.Store) (*groups.Hub, *frames.Cluster) {
	cluster := frames.New(frames.Config{Password: redistest.Password, RetryFor: testkit.PollTimeout}, "c", redistest.StartCluster(t, 1).Members("c"))
	t.Cleanup(func() { cluster.Close() })

	store.Must(t, state.RegisterNode{Node: wire.Node{Name: "n", Tags: []wire.NodeTag{"t"}}})
	store.Must(t, state.CreateClusters{Names: []wire.ClusterName{"c"}, Spec: wire.ClusterSpec{NodeTag: "t", Replicas: 1, Quorum: 1}})
	store.Must(t, state.CreateMapping{Source: "gate", NodeTag: "t", Cluster: "c", Metadata: json.RawMessage(`{"groups":true,"ref_count":1}`)})

	hub := groups.New(groups.Config{
		Node: "n", View: store.View, Store: store, Logger: slog.New(slog.DiscardHandler),
		Path: func(*state.View, wire.ClusterName) (*frames.Cluster, error) { return cluster, nil },
	})
	t.Cleanup(hub.Close)

	return hub, cluster
}

func TestRecorderReplacesItsConnectionThatCouldNotLeave(t *testing.T) {
	t.Parallel()
	store := storetest.New()
	hub, cluster := startHub(t, store)
	cfg := Config{Node: "n", Dir: t.TempDir(), View: store.View, Logger: slog.New(slog.DiscardHandler)}

	// The first connection stays in the group with a frame, as after a kill or an outage of Redis.
	hang := func(ctx context.Context, request wire.Consume) (*groups.Consumer, wire.Consuming, error) {
		var former *groups.Consumer
		testkit.Until(t, "the cluster answers within the hub's timeout", func() (err error) {
			former, _, err = hub.Open(ctx, request)
			return err
		})
		t.Cleanup(func() { former.Close(false) })

		for n := range uint64(3) {
			frame := framewrite.Write{Key: wire.NewFrameKey("gate", 0, 1, n), Sizes: []framewrite.Size{{Name: "8x8", Data: []byte("data")}}, Count: 1, Announce: true}
			_, err := framewrite.Store(ctx, (*redismaster.Client)(cluster), []framewrite.Write{frame}, framewrite.Options{})
			check(t, err)
		}
		testkit.Until(t, "the first connection holds a frame", func() error {
			got, err := former.Take(ctx, groups.Want{Frames: 1, Wait: testkit.PollTimeout})
			if err == nil {
				got.Release()
			}
			return err
		})

		return nil, wire.Consuming{}, wire.ErrUnavailable
	}
	if err := New(cfg).consume(t.Context(), Groups{Open: hang}, gateInArchive, nil); err == nil {
		t.Fatal("the first connection has not failed")
	}

	var running sync.WaitGroup
	running.Go(func() { New(cfg).keepConsuming(t.Context(), Groups{Open: hub.Open}, gateInArchive) })
	t.Cleanup(running.Wait)

	testkit.Until(t, "all frames are recorded", func() error {
		g, err := clusterpool.Groups(cluster).GroupState(t.Context(), recorded.Group("gate"))
		if err == nil && (len(g.Sources) != 1 || g.Sources[0].Acknowledged != 3) {
			err = fmt.Errorf("the group has %+v", g.Sources)
		}
		return err
	})
}

func TestRecordersThatMayRunTogetherHaveTheirOwnIDs(t *testing.T) {
	otherSource, otherKeep := gateInArchive, gateInArchive
	otherSource.Source = "door"
	otherKeep.Record.Keep = 60_000

	id := consumerID("n", gateInArchive)
	for name, other := range map[string]string{
		"node":    consumerID("m", gateInArchive),
		"source":  consumerID("n", otherSource),
		"setting": consumerID("n", otherKeep),
	} {
		if other == id {
			t.Errorf("another %s has the same ID %s", name, id)
		}
	}
}

func TestRecorderLeavesAnOutageToTheClustersFinding(t *testing.T) {
	t.Parallel()
	for code, want := range map[wire.Code]int{wire.CodeUnavailable: 0, wire.CodeOutcomeUnknown: 0, wire.CodeConflict: 1} {
		r := New(Config{Node: "n", Dir: t.TempDir(), View: state.New().View, Logger: slog.New(slog.DiscardHandler)})
		ctx, cancel := context.WithCancel(t.Context())
		attempts := 0
		open := func(context.Context, wire.Consume) (*groups.Consumer, wire.Consuming, error) {
			if attempts++; attempts == 2 {
				if got := r.Findings(); len(got) != want {
					t.Errorf("%s: got the findings %+v, want %d", code, got, want)
				}
				cancel()
			}
			return nil, wire.Consuming{}, wire.Errorf(code, "no")
		}

		r.keepConsuming(ctx, Groups{Open: open}, gateInArchive)
		cancel()
	}
}
