package memory

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestEachMembersAgentGuardsItsCluster(t *testing.T) {
	t.Parallel()
	store := storetest.New()
	for _, name := range []wire.NodeName{"a", "b", "c", "d"} {
		store.Must(t, state.RegisterNode{Node: wire.Node{Name: name, Tags: []wire.NodeTag{"site"}}})
	}

	spec := wire.ClusterSpec{NodeTag: "site", Replicas: 3, Quorum: 2, AcrossNodes: true}
	store.Must(t, state.CreateClusters{Names: []wire.ClusterName{"wide"}, Spec: spec},
		state.AssignOwner{Item: state.Item{Cluster: "wide"}, Owner: "a"},
		state.PlaceMembers{Name: "wide", Epoch: 1, Nodes: []wire.NodeName{"a", "b", "c"}})

	row, _ := store.View().Cluster("wide")

	// The member of a removed node has no row, but still counts as joined.
	for _, c := range []struct{ rows, joined int }{{3, 3}, {2, 3}, {3, 2}} {
		report := state.ReportCluster{Name: row.Name, Status: row.Status}
		for i := range c.rows {
			report.Instances = append(report.Instances, wire.Instance{ID: row.Name.Member(i), Cluster: row.Name, JoinedMembers: c.joined})
		}
		store.Must(t, report)

		for node, hasMember := range map[wire.NodeName]bool{"a": true, "b": true, "c": true, "d": false} {
			guard := CopyGuard{Node: node, Alive: func() map[wire.NodeName]bool { return nil }}
			if got, want := guard.duties(store.View())[row.Name] != nil, hasMember && c.joined == 3; got != want {
				t.Errorf("%+v: got %v for whether %s guards the cluster, want %v", c, got, node, want)
			}
		}
	}
}

// dueFailBack is a real cluster whose replicas share a history that their master lacks.
type dueFailBack struct {
	*redistest.Cluster
	guarded *guardedCluster
	members []wire.Instance
	heir    wire.Endpoint
}

// startDueFailBack returns once the first Sentinel would promote the heir.
func startDueFailBack(t *testing.T) dueFailBack {
	cluster := redistest.StartCluster(t, 3, "--enable-debug-command", "yes")
	master := cluster.Servers[0].Client().Conn()
	defer master.Close()

	testkit.Until(t, "both replicas have a write", testkit.Holds(func() bool {
		return master.Set(t.Context(), "key", "value", 0).Err() == nil && master.Wait(t.Context(), 2, time.Second).Val() == 2
	}))
	for _, command := range [][]any{
		{"CONFIG", "SET", "repl-diskless-sync", "yes", copyDelayName, heldDelay},
		{"DEBUG", "CHANGE-REPL-ID"},
		{"CLIENT", "KILL", "TYPE", "replica"},
	} {
		if err := master.Do(t.Context(), command...).Err(); err != nil {
			t.Fatalf("%v: %v", command, err)
		}
	}

	conns, sentinels := NewConns(redistest.Password), sentinel.New(sentinel.Config{Password: redistest.Password})
	t.Cleanup(func() {
		conns.Close()
		sentinels.Close()
	})
	guarded := &guardedCluster{conns: conns, sentinels: sentinels, log: slog.New(slog.DiscardHandler)}
	f := dueFailBack{Cluster: cluster, guarded: guarded, members: cluster.Members("x")}

	testkit.Until(t, "the first Sentinel prefers the heir", testkit.Holds(func() bool {
		reports := f.passWithForcedMaster(t)
		best := bestCandidates(&reports[0])
		if len(best) != 1 || best[0].Priority != heirPriority {
			return false
		}
		f.heir = best[0].Endpoint
		return failBackLeader(reports, cluster.Servers[0].Endpoint, f.heir, 3) != nil
	}))
	return f
}

func (f dueFailBack) pass(t *testing.T, forced wire.FrameDBID) {
	f.guarded.guard(t.Context(), &wire.Cluster{Name: "x", Status: wire.ClusterStatus{ForcedMaster: forced}}, f.members)
}

// passWithForcedMaster checks that no failover begins, and returns the Sentinels' reports.
func (f dueFailBack) passWithForcedMaster(t *testing.T) []sentinel.Report {
	f.pass(t, f.members[0].ID)

	reports := f.guarded.sentinels.Ask(t.Context(), f.Sentinels())
	for _, r := range reports {
		if r.Err == nil && (r.Master != f.Servers[0].Endpoint || strings.Contains(r.Flags, "failover")) {
			t.Fatalf("got %+v, want no failover of a forced master", r)
		}
	}
	return reports
}

func TestFailBackSparesAForcedMaster(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	f := startDueFailBack(t)
	f.passWithForcedMaster(t)

	testkit.Until(t, "a fail-back once the master is not forced", testkit.Holds(func() bool {
		f.pass(t, "")
		r := f.guarded.sentinels.Ask(t.Context(), f.Sentinels()[:1])[0]
		return r.Err == nil && r.Master != f.Servers[0].Endpoint
	}))
}

func TestFailBackAsksItsSentinelAgain(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	f := startDueFailBack(t)

	// The Sentinel forgets the master between the two queries, so a request for a failover would fail.
	var queries atomic.Int32
	first := f.Sentry[0].Client()
	f.members[0].SentinelPort = spyOn(t, f.Sentry[0], "REPLICAS", func() {
		if queries.Add(1) == 2 {
			first.Do(t.Context(), "SENTINEL", "REMOVE", wire.MasterName)
		}
	}).Port

	seen := f.guarded.observe(t.Context(), f.members)
	if err := f.guarded.failBack(t.Context(), &seen, &seen.Members[0], seen.memberAt(f.heir), 3); err != nil {
		t.Errorf("got %v, want no request for a failover", err)
	}
}

func TestHandoverAvoidsASentinelInTiltMode(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	tilted := redistest.StartSentinel(t, master.Endpoint, 2, redistest.Password)
	ready := redistest.StartSentinel(t, master.Endpoint, 2, redistest.Password)

	rdb := tilted.Client()
	for server, trigger := range map[*redistest.Server]int{tilted: 1, ready: 3_600_000} {
		if err := server.Client().Do(t.Context(), "SENTINEL", "DEBUG", "tilt-trigger", trigger).Err(); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Until(t, "TILT mode", testkit.Holds(func() bool {
		return rdb.InfoMap(t.Context(), "sentinel").Item("Sentinel", "sentinel_tilt") == "1"
	}))

	conns, sentinels := NewConns(redistest.Password), sentinel.New(sentinel.Config{Password: redistest.Password})
	defer conns.Close()
	defer sentinels.Close()

	var isAsked atomic.Bool
	spy := spyOn(t, tilted, wire.MasterName, func() { isAsked.Store(true) })
	w := &worker{cfg: Config{Record: &Record{conns: conns}, Sentinels: sentinels}}

	// It fails, because there is no replica.
	err := w.failover(t.Context(), Failover{Sentinels: []wire.Endpoint{spy, ready.Endpoint}, Pause: master.Endpoint})
	if isAsked.Load() {
		t.Errorf("got a query about the master at the Sentinel in TILT mode, and %v; want none", err)
	}
}

// spyOn returns a proxy for a server. It calls before ahead of each request that contains the word.
func spyOn(t *testing.T, server *redistest.Server, word string, before func()) wire.Endpoint {
	listener, err := net.Listen("tcp", net.JoinHostPort(server.Host, "0"))
	if err != nil {
		t.Fatal(err)
	}

	var all sync.WaitGroup
	all.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			defer client.Close()

			upstream, err := net.Dial("tcp", server.Addr())
			if err != nil {
				return
			}
			defer upstream.Close()

			all.Go(func() { _, _ = io.Copy(client, upstream) })
			all.Go(func() { _, _ = io.Copy(spyWriter{upstream, word, before}, client) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		all.Wait()
	})
	return wire.Endpoint{Host: server.Host, Port: listener.Addr().(*net.TCPAddr).Port}
}

type spyWriter struct {
	to     io.Writer
	word   string
	before func()
}

func (w spyWriter) Write(request []byte) (int, error) {
	if bytes.Contains(request, []byte(w.word)) {
		w.before()
	}
	return w.to.Write(request)
}
