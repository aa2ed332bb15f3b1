package checks_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/buckets/checks"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/galera"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// memberDir is a checks.Observer that knows one directory.
type memberDir galera.Dir

func (d memberDir) Observe(context.Context, galera.Folder) (galera.Server, error) {
	return galera.Server{Dir: galera.Dir(d)}, nil
}

// damagedMember is the member on n1, whose database has a bad page.
type damagedMember struct {
	raft    *storetest.Store
	service *checks.Service
}

func newDamagedMember(t *testing.T) damagedMember {
	dir := t.TempDir()
	noError(t, os.Mkdir(filepath.Join(dir, "data"), 0o700))
	noError(t, os.WriteFile(filepath.Join(dir, "data", "aria_log_control"), nil, 0o600))

	raft := storetest.New()
	spec := wire.StorageSpec{NodeTag: "site", Copies: copies.Count, Exclusive: true, Bodies: &wire.Bodies{Identity: "0123456789abcdef"}}
	raft.Must(t, state.CreateStorage{ID: "corpus", Spec: spec, Password: "own"})
	return damagedMember{raft, checks.New(checks.Config{Node: "n1", View: raft.View, Members: memberDir(dir)})}
}

func (m damagedMember) describe(t *testing.T, member wire.StorageMember) *wire.PersistentInstance {
	row, _ := m.raft.View().Persistent("corpus")
	stored, err := copies.Load(m.raft.View(), row)
	noError(t, err)
	m.raft.Must(t, stored.Replace(copies.Record{}, copies.Status{Members: []wire.StorageMember{member}}))

	row, _ = m.raft.View().Persistent("corpus")
	return row
}

func TestCheckOfPagesWaitsUntilTheNodeLearnsThatItsMemberIsSynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newDamagedMember(t)
		lagging := m.describe(t, wire.StorageMember{Node: "n1", Reason: "it is catching up"})

		reports := make(chan wire.BucketCheck, 1)
		go func() {
			report, err := m.service.CheckPages(t.Context(), lagging)
			if err != nil {
				t.Error(err)
			}
			reports <- report
		}()
		synctest.Wait()
		m.describe(t, wire.StorageMember{Node: "n1", Synced: true})

		if got := <-reports; got.Replaced != 1 || got.Incomplete != "" {
			t.Errorf("got %+v, want one bad file", got)
		}
	})
}

func TestCheckOfPagesIsIncompleteWhileTheMemberIsNotSynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newDamagedMember(t)
		row := m.describe(t, wire.StorageMember{Node: "n1", Reason: "it is catching up"})

		got, err := m.service.CheckPages(t.Context(), row)
		if err != nil || got.Replaced != 0 || !strings.Contains(got.Incomplete, "n1 was not read: it is catching up") {
			t.Errorf("got %+v and %v, want an incomplete check with the member's reason", got, err)
		}
	})
}
