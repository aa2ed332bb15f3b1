// Package clitest runs commands against a fake API. Only tests import it.
package clitest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// API speaks the v1 API with fixed answers by "METHOD /path".
type API struct {
	*httptest.Server
	commands func(*command.App, *cobra.Command)

	mu      sync.Mutex
	answers map[string]http.HandlerFunc // guarded by mu
	calls   []string                    // guarded by mu: "METHOD URI body", but for /healthz
}

// NewAPI starts a fake API for the tests of some commands.
func NewAPI(t *testing.T, commands func(*command.App, *cobra.Command)) *API {
	t.Helper()
	f := &API{commands: commands, answers: map[string]http.HandlerFunc{}}
	f.Server = proctest.Serve(t, f)
	f.Answer("GET /healthz", wire.HealthReport{Status: "ok"})
	f.Answer("GET /v1/status", Status())
	f.Answer("GET /v1/clusters", []wire.Cluster{Cluster("cameras", wire.PhaseReady), Degraded()})
	f.Answer("GET /v1/clusters/cameras", Cluster("cameras", wire.PhaseReady))
	f.Answer("GET /v1/clusters/cameras/topology", wire.Topology{Master: wire.Endpoint{Host: "127.0.0.1", Port: 6380},
		Replicas: []wire.Endpoint{{Host: "127.0.0.1", Port: 6381}}})
	f.Answer("GET /v1/instances", members())
	f.Answer("GET /v1/instances/cameras-redis-node-0", members()[0])
	f.Answer("GET /v1/sources", []wire.Source{{Source: "cam-1", Mappings: []wire.Mapping{Mapping("node-1")}},
		{Source: "cam-2", Mappings: []wire.Mapping{{Source: "cam-2", NodeTag: "node-a", Cluster: "scans"}}}})
	f.Answer("GET /v1/sources/cam-1", Routes("node-1"))
	f.Answer("GET /v1/sources/cam-3", Routes("node-1", "node-a"))
	f.Answer("GET /v1/nodes", []wire.Node{{Name: "node1", Address: "127.0.0.1:5000", Tags: []wire.NodeTag{"node-1", "node-a"}, Label: "gpu", Driver: "process", Version: "v1"}})
	f.Answer("GET /v1/raft", RaftStatus())
	f.Answer("GET /v1/storage", []wire.PersistentInstance{Stored("archive", wire.PhaseReady), Development()})
	f.Answer("GET /v1/storage/archive", Stored("archive", wire.PhaseReady))
	f.Answer("GET /v1/storage/lab", Development())
	f.Answer("GET /v1/instances/lab", wire.Resolved{Instance: wire.Instance{ID: "lab", Kind: wire.KindStorage, Role: wire.RoleUnknown, Health: wire.HealthUnreachable, Node: "node1"},
		URL: "mysql://127.0.0.1:4000", Engine: wire.EngineMariaDB})
	f.Answer("GET /v1/ingestions", []wire.Ingestion{Ingestion(), {Source: "cam-2"}})
	f.Answer("GET /v1/ingestions/cam-1", Ingestion())
	f.Answer("POST /v1/clusters/cameras/sweep", wire.Swept{Keys: 30, Suspects: map[string]int64{"data": 2}, Found: map[string]int64{}})
	f.Answer("POST /v1/frames/cam-1/retain", wire.UseResults{Results: []wire.Used{{Key: "ref__cam-1?0?0__9", Count: 3}}})
	f.Answer("POST /v1/leases/me", wire.UseResults{Results: []wire.Used{{Key: "ref__cam-1?0?0__9", Count: 3}, {Key: "ref__cam-1?0?0__8", Missing: true}}})
	f.Answer("POST /v1/leases/me/renew", struct{}{})
	f.Answer("POST /v1/leases/me/put-back", wire.DecrementResults{Results: []wire.Decremented{{Key: "ref__cam-1?0?0__9", Remaining: 2}}})
	f.Answer("POST /v1/leases/me/release", wire.LeaseReleased{Frames: 1, Deleted: 2})
	f.Answer("GET /v1/leases", wire.Leases{Leases: []wire.Lease{{ID: "me", Left: 1500, Frames: 2}}})
	f.Refuse("GET /v1/credentials", wire.CodeForbidden)
	return f
}

func (f *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body)) // the handler reads it again
	f.mu.Lock()
	if r.URL.Path != "/healthz" {
		f.calls = append(f.calls, strings.TrimSpace(r.Method+" "+r.URL.RequestURI()+" "+string(body)))
	}
	answer := f.answers[r.Method+" "+r.URL.Path]
	f.mu.Unlock()
	if answer == nil {
		answer = Failure(wire.Errorf(wire.CodeNotFound, "%s is unknown", r.URL.Path))
	}
	answer(w, r)
}

// CallsWith returns the calls whose method or path begins with prefix.
func (f *API) CallsWith(prefix string) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var batch []string
	for _, c := range f.calls {
		if strings.HasPrefix(c, prefix) {
			batch = append(batch, c)
		}
	}
	return batch
}

func (f *API) On(call string, h http.HandlerFunc) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.answers[call] = h
}

func (f *API) Answer(call string, v any) {
	f.On(call, func(w http.ResponseWriter, _ *http.Request) { json.NewEncoder(w).Encode(v) })
}

func (f *API) Refuse(call string, code wire.Code) {
	f.On(call, Failure(wire.Errorf(code, "refused as %s", code)))
}

func Failure(e *wire.Error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(e.Code.HTTPStatus())
		json.NewEncoder(w).Encode(wire.FailureOf(e))
	}
}

// Events answers GET /v1/events with these and then stays silent.
func (f *API) Events(events ...wire.Event) {
	f.On("GET /v1/events", func(w http.ResponseWriter, r *http.Request) {
		for _, e := range events {
			data, _ := json.Marshal(e)
			fmt.Fprintf(w, "event: %s\ndata: %s\n\nid: %d\nevent: index\ndata: {}\n\n", e.Op, data, e.Index)
		}
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
}

// Outcome is the result of a command line.
type Outcome struct {
	Stdout, Stderr string
	Code           int
}

// Fixture runs command lines as a person or a program.
type Fixture struct {
	API      *API
	Stdin    string
	Terminal bool
	Ctx      context.Context
	// StopAfter, if positive, interrupts the command after this many lines of output.
	StopAfter int
	JobsWait  time.Duration
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func (s Fixture) Run(t *testing.T, args ...string) Outcome {
	t.Helper()
	var out, errOut bytes.Buffer
	root := command.NewTree(&command.App{Program: "framedb", JobsWait: s.JobsWait, Terminal: func(any) bool { return s.Terminal }}, "v1", s.API.commands)
	root.SetIn(strings.NewReader(s.Stdin))
	root.SetErr(&errOut)
	root.SetArgs(append([]string{"--addr", s.API.URL}, args...))
	ctx, interrupt := context.WithCancel(cmp.Or(s.Ctx, t.Context()))
	defer interrupt()
	root.SetOut(writerFunc(func(p []byte) (int, error) {
		out.Write(p)
		if s.StopAfter > 0 && strings.Count(out.String(), "\n") >= s.StopAfter {
			interrupt()
		}
		return len(p), nil
	}))
	code := command.Execute(ctx, root)
	plain := strings.NewReplacer(s.API.URL, "http://agent")
	return Outcome{plain.Replace(out.String()), plain.Replace(errOut.String()), code}
}

func Cluster(name wire.ClusterName, phase wire.Phase) wire.Cluster {
	spec := wire.ClusterSpec{NodeTag: "node-1", Replicas: 3, Quorum: 2, MaxMemory: 4 << 30}
	spec.ApplyDefaults()
	c := wire.Cluster{Name: name, ClusterSpec: spec, Generation: 2, ModifyIndex: 10}
	c.Status = wire.ClusterStatus{Phase: phase, ObservedGeneration: 2, ReadyMembers: 3, Master: name.Member(0), Owner: "node1"}
	if phase != wire.PhaseReady {
		c.Status.ReadyMembers, c.Status.ObservedGeneration = 1, 1
	}
	return c
}

// Stored returns a persistent instance on TiDB that is being scaled up.
func Stored(id wire.FrameDBID, phase wire.Phase) wire.PersistentInstance {
	spec := wire.StorageSpec{NodeTag: "node-1", Replicas: wire.StorageReplicas{TiKV: 3}, Parameters: wire.StorageParameters{TiKV: json.RawMessage(`{"log":{"level":"warn"}}`)},
		Exclusive: true, Backup: &wire.BackupPlan{Schedule: "@daily", Target: "s3", Keep: 7}}
	spec.ApplyDefaults()
	p := wire.PersistentInstance{ID: id, StorageSpec: spec, Generation: 2, ModifyIndex: 10}
	p.Status = wire.StorageStatus{Phase: phase, ObservedGeneration: 2, Engine: wire.EngineTiDB, Version: "v8.5.0", URL: "mysql://" + string(id) + ".framedb-storage.svc.cluster.local:4000",
		Ready: spec.Replicas, Owner: "node1", LastBackup: "archive-7", LastBackupAt: time.Unix(1_700_000_000, 0).UTC(), BackupReason: "no such bucket"}
	if phase != wire.PhaseReady {
		p.Status.Ready, p.Status.ObservedGeneration, p.Status.Engine, p.Status.Version = wire.StorageReplicas{PD: 1, TiKV: 1}, 1, "", ""
	}
	return p
}

// Development returns a degraded instance on MariaDB.
func Development() wire.PersistentInstance {
	p := Stored("lab", wire.PhaseDegraded)
	p.Replicas, p.Parameters, p.Backup, p.Exclusive = wire.StorageReplicas{PD: 1, TiKV: 1, TiDB: 1}, wire.StorageParameters{}, nil, false
	p.Status = wire.StorageStatus{Phase: wire.PhaseDegraded, Reason: "the server does not run: killed", Engine: wire.EngineMariaDB, Version: "10.11.6", URL: "mysql://127.0.0.1:4000", Node: "node1", Owner: "node1"}
	return p
}

func Ingestion() wire.Ingestion {
	return wire.Ingestion{Source: "cam-1", IngestionSpec: wire.IngestionSpec{Target: "archive", Sizes: []string{"8x8", "4x4"}, RefCount: 2, Ack: wire.AckDurable, BatchFrames: 10, Linger: 5, TTL: 60_000,
		Retention: wire.Retention{Bytes: 1 << 30, Frames: 100}, Queue: &wire.IngestQueue{Kind: wire.QueueStream, Cluster: "cameras", Key: "q"}, Directory: &wire.IngestDirectory{Node: "node1", Path: "/in"}}}
}

func Degraded() wire.Cluster {
	c := Cluster("scans", wire.PhaseDegraded)
	c.Status.Reason = "member 2 does not answer"
	return c
}

func members() []wire.Resolved {
	var all []wire.Resolved
	for i := range 3 {
		m := wire.Instance{ID: wire.ClusterName("cameras").Member(i), Kind: wire.KindMemory, Cluster: "cameras", NodeTag: "node-1", Node: "node1",
			Role: wire.RoleReplica, Health: wire.HealthHealthy, Host: "127.0.0.1", Port: 6380 + i, Socket: fmt.Sprintf("/s/%d.sock", i)}
		if i == 0 {
			m.Role = wire.RoleMaster
		}
		all = append(all, wire.Resolved{Instance: m, URL: fmt.Sprintf("redis://127.0.0.1:%d/0", m.Port)})
	}
	return all
}

func Mapping(tag wire.NodeTag) wire.Mapping {
	return wire.Mapping{Source: "cam-1", NodeTag: tag, Cluster: "cameras", Metadata: json.RawMessage(`{"ref_count":2,"sizes":["8x8"]}`)}
}

func Routes(tags ...wire.NodeTag) wire.SourceRoutes {
	r := wire.SourceRoutes{Source: "cam-1"}
	for _, tag := range tags {
		route := wire.Route{Mapping: Mapping(tag)}
		for _, m := range members() {
			route.Members = append(route.Members, m.Instance)
		}
		r.Routes = append(r.Routes, route)
	}
	return r
}

func Status() wire.Status {
	return wire.Status{Node: "node1", Version: "v1", Driver: "process", Leader: "node1", Index: 42, StartedAt: time.Now().Add(-3 * time.Hour),
		Members: []wire.Member{{Name: "node1", Address: "127.0.0.1:5000", Tags: []wire.NodeTag{"node-1", "node-a"}, Alive: true, Voter: true, Leader: true, Version: "v1", DataFormat: 3, Owned: 2},
			{Name: "node2", Address: "127.0.0.2:5000", Voter: true, Version: "v1"},
			{Name: "node3", Address: "127.0.0.3:5000", Tags: []wire.NodeTag{"node-1"}, Alive: true, Draining: true, Version: "v2"}},
		Clusters: []wire.Cluster{Cluster("cameras", wire.PhaseReady), Degraded()},
		Storage:  []wire.PersistentInstance{Stored("archive", wire.PhaseReady), Development()},
		Sources:  2, Mappings: 3, Degraded: []string{"cluster scans: member 2 does not answer", "agent node2 does not answer"}}
}

func RaftStatus() wire.RaftStatus {
	return wire.RaftStatus{Node: "node3", Leader: "node1", Term: 3, Index: 42, LastContact: 12, Servers: []wire.RaftServer{
		{Name: "node1", Address: "127.0.0.1:5001", Voter: true, Leader: true, Alive: true},
		{Name: "node2", Address: "127.0.0.2:5001", Voter: true},
		{Name: "node3", Address: "127.0.0.3:5001", Alive: true}}}
}

// AcceptFrames makes the API answer the first frames of cam-1 with these lines, and accept the
// rest.
func (f *API) AcceptFrames(lines ...string) {
	f.On("POST /v1/ingest/cam-1", func(w http.ResponseWriter, _ *http.Request) {
		calls := f.CallsWith("POST /v1/ingest/cam-1")
		n, failed := strings.Count(calls[len(calls)-1], `"sizes"`), 0 // a client may send one at a time
		for range n {
			line := AcceptedLine
			if len(lines) > 0 {
				line, lines = lines[0], lines[1:]
			}
			failed += strings.Count(line, `"error"`)
			fmt.Fprintln(w, line)
		}
		fmt.Fprintf(w, `{"end":{"frames":%d,"failed":%d}}`+"\n", n, failed)
	})
}

// ReceivedFrames returns the frames and the query that were sent for cam-1.
func (f *API) ReceivedFrames(t *testing.T) (frames []ingest.Frame, query string) {
	t.Helper()
	for _, call := range f.CallsWith("POST /v1/ingest/cam-1") {
		uri, body, _ := strings.Cut(strings.TrimPrefix(call, "POST "), " ")
		_, query, _ = strings.Cut(uri, "?")
		for d := ingest.NewDecoder(strings.NewReader(body)); ; {
			n, err := d.Next()
			if err != nil {
				break
			}
			frame, err := d.Frame(make([]byte, n))
			if err != nil {
				t.Fatal(err)
			}
			frames = append(frames, frame)
		}
	}
	return frames, query
}

const AcceptedLine = `{"frame":"cam-1?0?0__1","level":"master"}`

func Write(t *testing.T, file string, data []byte) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// ChangeSentBy runs a command line and returns the one call that changed something.
func ChangeSentBy(t *testing.T, f *API, stdin string, args ...string) (string, Outcome) {
	t.Helper()
	before := len(f.CallsWith(""))
	o := Fixture{API: f, Stdin: stdin}.Run(t, args...)
	var changes []string
	for _, call := range f.CallsWith("")[before:] {
		if !strings.HasPrefix(call, "GET ") {
			changes = append(changes, call)
		}
	}
	if len(changes) != 1 {
		t.Fatalf("%v: exit %d, %s; sent %v", args, o.Code, o.Stderr, changes)
	}
	return changes[0], o
}
