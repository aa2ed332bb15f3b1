package checks_test

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/checks"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestMonitorNamesAMemberOnlyWhileItHasStrays(t *testing.T) {
	t.Parallel()
	const identity = "0123456789abcdef"
	raft, log := storetest.New(), slog.New(slog.DiscardHandler)
	spec := wire.StorageSpec{NodeTag: "site", Copies: copies.Count, Exclusive: true, Bodies: &wire.Bodies{Identity: identity}}
	raft.Must(t, state.CreateStorage{ID: "corpus", Spec: spec, Password: "own"})

	row, _ := raft.View().Persistent("corpus")
	stored, err := copies.Load(raft.View(), row)
	if err != nil {
		t.Fatal(err)
	}
	raft.Must(t, stored.Replace(copies.Record{}, copies.Status{Members: []wire.StorageMember{{Node: "n1", Complete: true}}}))

	service := buckets.New(buckets.Config{Node: "n1", Dir: t.TempDir(), View: raft.View, Logger: log})
	t.Cleanup(service.Close)
	folder := service.Folders().FolderOf(row.ID, identity)
	if err := folder.Create(); err != nil {
		t.Fatal(err)
	}

	monitor := checks.NewMonitor(service.Checks(), prometheus.NewRegistry(), log)
	namesStrays := func(f wire.Finding) bool { return strings.Contains(f.What, "has files that belong to no object") }
	for _, search := range []wire.BucketCheck{{Strays: 1}, {}} {
		folder.NoteStrays(&search)
		monitor.Look(t.Context())

		if got := monitor.Findings(); slices.ContainsFunc(got, namesStrays) != (search.Strays > 0) {
			t.Errorf("got %+v after a search that has found %d strays", got, search.Strays)
		}
	}
}
