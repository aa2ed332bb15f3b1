package agent

import (
	"context"
	"testing"
	"time"

	"github.com/framedb/framedb/agent/health"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/internal/transfer/backup"
	"github.com/framedb/framedb/raftstore/state"
)

// fullCatalog lists as many objects as it is asked for.
type fullCatalog struct{ bodies.Catalog }

func (fullCatalog) List(_ context.Context, _, _ string, limit int) ([]bodies.Entry, error) {
	return make([]bodies.Entry, limit), nil
}

func TestUnsavedResultsAreNoticedOnceTheTargetAnswers(t *testing.T) {
	t.Parallel()
	raft := storetest.New()
	raft.Must(t, state.RegisterNode{Node: wire.Node{Name: "n1", Address: "127.0.0.1:1", Tags: []wire.NodeTag{"site"}}})
	raft.Must(t, state.CreateStorage{ID: "corpus", Password: "secret", Spec: wire.StorageSpec{
		NodeTag: "site", Exclusive: true, Bodies: &wire.Bodies{Node: "n1", Identity: "0123456789abcdef"},
	}})
	raft.Must(t, state.AssignOwner{Item: state.Item{Storage: "corpus"}, Owner: "n1"})
	row, _ := raft.View().Persistent("corpus")
	raft.Must(t, state.ReportStorage{ID: "corpus", Status: wire.StorageStatus{
		Owner: "n1", OwnerEpoch: row.Status.OwnerEpoch, Phase: wire.PhaseReady, ObservedGeneration: 1, URL: "mysql://127.0.0.1:1", Node: "n1",
	}})

	disk := t.TempDir()
	targets, err := newBackups([]backup.Target{{Name: "disk", Directory: disk}}, backup.Config{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer targets.close()

	u := &health.UnsavedResults{Node: "n1", View: raft.View, Backups: targets}
	u.Catalogs = func(_ context.Context, _ wire.FrameDBID, f func(bodies.Catalog) error) error { return f(fullCatalog{}) }

	now := time.Now()
	u.Look(t.Context(), now)
	if got := u.Findings(); len(got) != 0 {
		t.Errorf("got %v while the disk is away, want no notice", got)
	}

	if err := backup.InitDirectory(disk); err != nil {
		t.Fatal(err)
	}
	u.Look(t.Context(), now.Add(health.UnsavedInterval))
	if got := u.Findings(); len(got) != 1 {
		t.Errorf("got %v in the next round, want one notice", got)
	}
}
