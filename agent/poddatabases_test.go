package agent

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestPodDatabasesFitTheMemoryLimit(t *testing.T) {
	const shared = config.DefaultSharedMemory
	for _, c := range []struct {
		name   string
		limits memoryBounds
		shared int64
		want   int
	}{
		{"the limit of data format 6", memoryBounds{1024 * mib, 640 * mib}, shared, 0},
		{"the default", memoryBounds{2048 * mib, 640 * mib}, shared, 2},
		{"the default with less shared memory", memoryBounds{2048 * mib, 640 * mib}, 192 * mib, 4},
		{"production", memoryBounds{3072 * mib, 1280 * mib}, shared, 3},
		{"a heap above the limit", memoryBounds{512 * mib, 1280 * mib}, shared, 0},
		{"no GOMEMLIMIT", memoryBounds{4096 * mib, math.MaxInt64}, shared, 3},
		{"no limit", memoryBounds{math.MaxInt64, 640 * mib}, shared, math.MaxInt},
	} {
		if got := databasesThatFit(c.limits, c.shared, ingest.DefaultMemoryBytes); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}

func TestPodDatabasesNeedAnImageWithMariaDB(t *testing.T) {
	if err := (&podDatabases{room: 1}).check("n1", 0); err == nil || !strings.Contains(err.Error(), "deploy/Dockerfile") {
		t.Errorf("got %v, want it to name an image that has MariaDB", err)
	}
}

func TestPodDatabasesAreRefusedBeyondTheRoom(t *testing.T) {
	pod := &podDatabases{hasMariaDB: true, room: 2}
	if err := pod.check("n1", 1); err != nil {
		t.Errorf("got %v, want room for a second database", err)
	}
	if err := pod.check("n1", 2); err == nil || !strings.Contains(err.Error(), "resources.limits.memory") {
		t.Errorf("got %v, want a third one to be refused with the value to raise", err)
	}
}

func TestBucketsOnDiskAreThoseWithAnOnlyCopy(t *testing.T) {
	raft := storetest.New()
	for _, name := range []wire.NodeName{"n1", "n2"} {
		raft.Must(t, state.RegisterNode{Node: wire.Node{Name: name, Address: "127.0.0.1:1", Tags: []wire.NodeTag{"t"}}})
	}

	for id, bodies := range map[wire.FrameDBID]wire.Bodies{
		"files":    {Node: "n1"},
		"set-n1":   {Node: "n1", Set: "set", Engine: wire.EngineMariaDB},
		"database": {Store: "s3", Engine: wire.EngineMariaDB},
		"on-tidb":  {Store: "s3"},
		"other":    {Node: "n2", Engine: wire.EngineMariaDB},
	} {
		bodies.Identity = fmt.Sprintf("%016x", string(id))
		spec := wire.StorageSpec{NodeTag: "t", Exclusive: true, Bodies: &bodies}
		raft.Must(t, state.CreateStorage{ID: id, Spec: spec, Password: "its-own-password"})

		if bodies.Store != "" {
			created, _ := raft.View().Persistent(id)
			raft.Must(t, state.AssignOwner{Item: state.Item{Storage: id}, Owner: "n1", Epoch: created.Status.OwnerEpoch})
		}
	}

	if got, want := fmt.Sprint(bucketsOnDisk(raft.View(), "n1")), "[database files set]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
