package member

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/galera"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// fakeHost has a real directory, and no server.
type fakeHost struct {
	galera.Host
	dir       galera.Dir
	isRunning bool
	started   *galera.Options
}

func (h *fakeHost) Observe(context.Context, galera.Folder) (galera.Server, error) {
	return galera.Server{Dir: h.dir, Ports: galera.Ports{SQL: 1}, Running: h.isRunning}, nil
}

func (h *fakeHost) Place(context.Context, galera.Folder) error  { return nil }
func (h *fakeHost) Create(context.Context, galera.Folder) error { return nil }
func (h *fakeHost) Remove(context.Context, galera.Folder) error { return os.RemoveAll(string(h.dir)) }
func (h *fakeHost) Version(context.Context) galera.Version      { return "10.11" }

func (h *fakeHost) Recover(context.Context, galera.Folder, wire.StorageSpec) (galera.GTID, error) {
	return galera.GTID{UUID: "history", Seqno: 7}, nil
}

func (h *fakeHost) Start(_ context.Context, _ galera.Folder, _ wire.StorageSpec, options galera.Options, _ string) error {
	h.started = &options
	return nil
}

func (h *fakeHost) Stop(context.Context, galera.Folder) error {
	h.isRunning = false
	return nil
}

// laggingStore cannot tell whether its view is current while isCutOff is set.
type laggingStore struct {
	*storetest.Store
	isCutOff bool
}

func (s *laggingStore) CatchUp(context.Context) error {
	if s.isCutOff {
		return wire.ErrUnavailable
	}
	return nil
}

// fixture is the member on c, with a database of era 2. The members on a and b run.
type fixture struct {
	*member
	t     *testing.T
	host  *fakeHost
	store *laggingStore

	// publish puts these into Raft.
	record   copies.Record
	reports  map[wire.NodeName]copies.Report
	complete int
}

func newFixture(t *testing.T) *fixture {
	fx := &fixture{t: t, host: &fakeHost{dir: galera.Dir(t.TempDir())}, store: &laggingStore{Store: storetest.New()}, complete: 2}
	fx.store.Must(t, state.CreateStorage{ID: "rows", Spec: wire.StorageSpec{NodeTag: "site", Copies: copies.Count}})

	fx.record = copies.Record{Identity: "id", Orders: 9, Era: 2, UUID: "history", Active: "a"}
	fx.reports = map[wire.NodeName]copies.Report{}
	for _, node := range []wire.NodeName{"a", "b", "c"} {
		keep := copies.Order{Number: 1, Action: copies.Keep}
		fx.record.Members = append(fx.record.Members, copies.Member{Node: node, Order: keep, Ticket: string(node), WasComplete: true})
		if node != "c" {
			fx.reports[node] = copies.Report{State: copies.Running, Position: copies.Position{Era: 2}}
		}
	}

	dir := fx.host.dir
	fx.must(os.Mkdir(filepath.Join(string(dir), "data"), 0o700))
	fx.must(os.WriteFile(filepath.Join(string(dir), "data", "rows"), nil, 0o600))
	fx.must(errors.Join(dir.WriteTicket(galera.Ticket{Ticket: "c", Era: 2}), dir.WriteNotes(galera.Notes{Order: 1, Era: 2})))

	service := buckets.New(buckets.Config{Node: "c", Dir: t.TempDir(), View: fx.store.View})
	t.Cleanup(service.Close)
	parts := &Copies{
		Host: fx.host, Buckets: service, Nodes: func() copies.Nodes { return copies.Nodes{} },
		Passwords: func() []string { return []string{"password"} },
	}

	runner := &Runner{Copies: parts, Node: "c", Store: fx.store, Logger: slog.New(slog.DiscardHandler)}
	fx.member = runner.newMember(galera.Folder{ID: "rows", Identity: "id"})
	return fx
}

func (fx *fixture) must(err error) {
	fx.t.Helper()
	if err != nil {
		fx.t.Fatal(err)
	}
}

func (fx *fixture) own() *copies.Member { return &fx.record.Members[2] }

func (fx *fixture) order(action copies.Action) {
	fx.own().Order = copies.Order{Number: 9, Action: action}
}

// moveAway gives the member's place to d, which has yet to start.
func (fx *fixture) moveAway() {
	*fx.own() = copies.Member{Node: "d", Order: copies.Order{Number: 9, Action: copies.Place}, Away: true}
}

func (fx *fixture) load() copies.Stored {
	view := fx.store.View()
	row, _ := view.Persistent("rows")
	stored, err := copies.Load(view, row)
	fx.must(err)
	return stored
}

func (fx *fixture) publish() {
	var status copies.Status
	for i, m := range fx.record.Members {
		status.Members = append(status.Members, wire.StorageMember{Node: m.Node, Complete: i < fx.complete})
	}

	stored := fx.load()
	fx.store.Must(fx.t, stored.Replace(fx.record, status))
	for node, report := range fx.reports {
		fx.store.Must(fx.t, stored.ReportOf(node, report))
	}
}

// work publishes the record, and lets the member take one step.
func (fx *fixture) work() {
	fx.t.Helper()
	fx.publish()
	_, err := fx.step(fx.t.Context(), fx.store.View())
	fx.must(err)
}

type fate string

const (
	inPlace  fate = "in place"
	setAside fate = "set aside"
	deleted  fate = "deleted"
)

// fate says what has become of the database.
func (fx *fixture) fate() fate {
	found, _ := filepath.Glob(filepath.Join(string(fx.host.dir), "data*", "rows"))
	switch {
	case len(found) == 0:
		return deleted
	case filepath.Base(filepath.Dir(found[0])) == "data":
		return inPlace
	}
	return setAside
}
