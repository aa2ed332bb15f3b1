package raftstore

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestReadStoredReplaysTheSnapshotAndTheLog(t *testing.T) {
	t.Parallel()
	ctx, dir := testContext(t), t.TempDir()
	s := open(t, ctx, testConfig(dir))
	propose(t, ctx, s, "", create("a"))
	propose(t, ctx, s, "", mapping("in-the-snapshot"))
	snapshotNow(t, s)
	propose(t, ctx, s, "", mapping("in-the-log"))
	deployment, addrs := s.Deployment(), map[wire.NodeName]string{s.cfg.Node: s.Addr()}

	if _, err := ReadStored(dir); !errors.Is(err, wire.ErrConflict) {
		t.Errorf("while the store is open: got %v, want ErrConflict", err)
	}
	closeStore(t, s)

	stored, err := ReadStored(dir)
	if err != nil {
		t.Fatal(err)
	}
	if got := stored.View.CountMappings(); got != 2 || stored.Deployment != deployment {
		t.Errorf("got %d mappings of deployment %q, want 2 of %q", got, stored.Deployment, deployment)
	}
	if !maps.Equal(stored.RaftAddrs, addrs) {
		t.Errorf("got the addresses %v, want %v", stored.RaftAddrs, addrs)
	}

	// Half of the state could hide a node.
	if err := os.RemoveAll(filepath.Join(dir, snapshotDir)); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadStored(dir); err == nil {
		t.Error("without the snapshot: got a state, want an error")
	}
}

func TestReadStoredLeavesAnEmptyDirectoryEmpty(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()

	_, err := ReadStored(dir)
	if left, _ := os.ReadDir(dir); !errors.Is(err, wire.ErrNotFound) || len(left) > 0 {
		t.Errorf("got %v and the files %v, want ErrNotFound and none", err, left)
	}
}
