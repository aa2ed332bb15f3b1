package control

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// withFullNode returns a Service on Kubernetes. Of its two nodes, only n1 has room for a database.
func withFullNode(t *testing.T) (*Service, *state.View) {
	raft := storetest.New()
	raft.Must(t, state.RegisterNode{Node: wire.Node{Name: "n1", Address: "127.0.0.1:1", Tags: []wire.NodeTag{"free"}}})
	raft.Must(t, state.RegisterNode{Node: wire.Node{Name: "n2", Address: "127.0.0.1:2"}})

	return New(Config{
		Node:    "n1",
		Members: func() []wire.Member { return []wire.Member{{Name: "n1", Alive: true}, {Name: "n2", Alive: true}} },
		CheckPodDatabase: func(node wire.NodeName, _ int) error {
			if node == "n2" {
				return wire.Errorf(wire.CodeConflict, "n2 is full")
			}
			return nil
		},
	}), raft.View()
}

func TestPodRoomOfABucketInAStoreIsThatOfEachCandidate(t *testing.T) {
	s, view := withFullNode(t)
	for tag, fits := range map[wire.NodeTag]bool{"free": true, "": false} {
		spec := &wire.StorageSpec{NodeTag: tag, Bodies: &wire.Bodies{Store: "s3", Engine: wire.EngineMariaDB}}
		if err := s.checkPodRoom(view, "corpus", spec); (err == nil) != fits {
			t.Errorf("tag %q: got %v, want it to fit: %v", tag, err, fits)
		}
	}
}

func TestAdoptionOnKubernetesChoosesTheEngine(t *testing.T) {
	s, view := withFullNode(t)
	for name, c := range map[string]struct {
		node     wire.NodeName
		replaces uint64
		engine   wire.Engine
		external *wire.ExternalStorage
		want     wire.Engine
		refused  bool
	}{
		"a folder from a server":    {node: "n1", want: wire.EngineMariaDB},
		"on a full node":            {node: "n2", want: wire.EngineMariaDB, refused: true},
		"with an external database": {node: "n2", external: &wire.ExternalStorage{}},
		"a bucket on MariaDB":       {node: "n1", replaces: 7, engine: wire.EngineMariaDB, want: wire.EngineMariaDB},
		"an external bucket":        {node: "n1", replaces: 7, external: &wire.ExternalStorage{}},
		"a bucket on TiDB":          {node: "n1", replaces: 7, refused: true},
	} {
		spec := wire.StorageSpec{External: c.external, Bodies: &wire.Bodies{Node: c.node, Engine: c.engine}}
		cmd := &state.AdoptBucket{ID: "corpus", Replaces: c.replaces, Spec: spec}

		err := s.adoptEngine(view, cmd)
		if got := cmd.Spec.Bodies.Engine; got != c.want || (err != nil) != c.refused {
			t.Errorf("%s: got %q and %v, want %q and a refusal: %v", name, got, err, c.want, c.refused)
		}
	}
}
