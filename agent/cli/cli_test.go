package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// TestTranscript compares what every command prints with testdata/transcript.golden,
// which reads like a terminal.
func TestTranscript(t *testing.T) {
	f := newFakeAPI(t)
	f.Answer("POST /v1/clusters", clitest.Cluster("cameras", wire.PhaseReady))
	f.Answer("PATCH /v1/clusters/cameras", clitest.Cluster("cameras", wire.PhaseReady))
	f.Answer("DELETE /v1/clusters/old", wire.RemovedCluster{Moved: []wire.Mapping{{Source: "cam-1", NodeTag: "node-1", Cluster: "scans"}},
		Unmapped: []wire.Mapping{{Source: "cam-2", NodeTag: "node-a"}}})
	tuned := clitest.Cluster("tuned", wire.PhaseReady)
	tuned.Settings, tuned.Metadata = wire.RedisSettings{"timeout": "5", "hz": "20"}, json.RawMessage(`{"a":1}`)
	f.Answer("GET /v1/clusters/tuned", tuned)
	f.Answer("POST /v1/storage", clitest.Stored("archive", wire.PhaseReady))
	f.Answer("PATCH /v1/storage/archive", clitest.Stored("archive", wire.PhaseReady))
	lab := clitest.Development()
	lab.Status.Phase, lab.Status.Reason, lab.Status.ObservedGeneration, lab.Status.Ready = wire.PhaseReady, "", 2, wire.StorageReplicas{TiDB: 1}
	f.Answer("PATCH /v1/storage/lab", lab)
	f.Answer("DELETE /v1/storage/old", clitest.Stored("old", wire.PhaseRemoving))
	f.Answer("PUT /v1/ingestions/cam-1", clitest.Ingestion())
	f.Answer("DELETE /v1/ingestions/cam-1", clitest.Ingestion())
	f.Answer("POST /v1/clusters/cameras/sync", clitest.Cluster("cameras", wire.PhaseReady))
	f.Answer("POST /v1/clusters/cameras/failover", clitest.Cluster("cameras", wire.PhaseReady))
	f.Refuse("POST /v1/clusters/scans/failover", wire.CodeConflict)
	f.Answer("POST /v1/sync", map[string]any{"clusters": []string{"cameras", "scans"}})
	f.Answer("POST /v1/sources/cam-1/mappings", clitest.Mapping("node-1"))
	f.Answer("PATCH /v1/sources/cam-1/mappings/node-1", clitest.Mapping("node-1"))
	f.Answer("DELETE /v1/sources/cam-1/mappings/node-1", clitest.Mapping("node-1"))
	f.Answer("PUT /v1/nodes/node1/label", wire.Node{Name: "node1", Address: "127.0.0.1:5000", Tags: []wire.NodeTag{"node-1"}, Label: "gpu", Driver: "process", Version: "v1"})
	f.Answer("PUT /v1/nodes/node2/drain", wire.Node{Name: "node2", Draining: true})
	f.Answer("DELETE /v1/nodes/node2", wire.Node{Name: "node2"})
	f.Answer("POST /v1/raft/transfer", clitest.RaftStatus())
	f.Answer("GET /v1/frames/cam-1", wire.FramePage{Frames: []wire.FrameInfo{
		{Frame: "cam-1?0?0__10", Count: 2, Sizes: map[string]int64{"8x8": 2048, "4x4": 100}}, {Frame: "cam-1?0?0__9", Count: -1, Sizes: map[string]int64{"8x8": 5 << 20}}}})
	f.Answer("POST /v1/frames/cam-1/decr", map[string]any{"results": []wire.Decremented{{Key: "ref__cam-1?0?0__9", Remaining: 0, Deleted: 1}, {Key: "ref__cam-1?0?0__8", Missing: true}}})
	f.On("GET /v1/frames/cam-1/cam-1?0?0__9__8x8", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("pixels\n")) })
	after, _ := json.Marshal(clitest.Mapping("node-1"))
	clusterRow, _ := json.Marshal(clitest.Degraded())
	f.Events(wire.Event{Index: 7, Op: wire.OpReset}, wire.Event{Index: 8, Table: wire.TableMappings, Op: wire.OpPut, Key: "cam-1/node-1", After: after},
		wire.Event{Index: 9, Table: wire.TableClusters, Op: wire.OpPut, Key: "scans", After: clusterRow},
		wire.Event{Index: 10, Table: wire.TableMappings, Op: wire.OpDelete, Key: "cam-1/node-1", Before: after})

	var b strings.Builder
	for _, line := range []string{
		"status", "cluster list", "cluster info cameras", "cluster create cameras --replicas 3", "cluster scale cameras --replicas 3",
		"cluster update cameras --set maxmemory-policy=allkeys-lru --unset hz", "cluster info tuned",
		"storage list", "storage info archive", "storage info lab", "storage create archive --node-tag node-1 --tikv 3", "storage update archive --size 20Gi", "storage update lab --size 20Gi",
		"storage scale archive --tikv 5", "storage remove old", "storage list -o json", "resolve lab",
		"ingestion set cam-1 --target archive", "ingestion show cam-1", "ingestion list", "ingestion delete cam-1", "ingestion show cam-9",
		"cluster remove old", "cluster sync", "cluster sync cameras", "cluster failover cameras --to cameras-redis-node-0",
		"cluster failover scans", "cluster failover cameras --wait 0s", "source map cam-1 --sizes 8x8 --ref-count 2", "source show cam-1",
		"source list", "source reassign cam-1 scans", "source metadata cam-1", "source unmap cam-1", "node list", "node label node1 gpu", "node drain node2 --undo",
		"node remove node2", "raft status", "raft transfer node1",
		"resolve cameras-redis-node-0", "resolve cameras-redis-node-0 -o json", "frame ls cam-1", "frame get cam-1 cam-1?0?0__9__8x8",
		"frame decr cam-1 ref__cam-1?0?0__9 ref__cam-1?0?0__8", "frame retain cam-1 ref__cam-1?0?0__9",
		"lease take me cam-1 ref__cam-1?0?0__9 ref__cam-1?0?0__8 --ttl 30s", "lease renew me --cluster cameras", "lease put-back me cam-1 ref__cam-1?0?0__9",
		"lease release me --source cam-1", "lease list cameras", "lease release me", "lease take me cam-1", "cluster sweep cameras --dry-run", "events", "events -o json",
		"source watch cam-1", "cluster list -o json", "cluster info nope", "cluster nope", "clster list", "cluster lst", "cluster remove",
		"cluster list extra", "status --nope", "status -o yaml", "node label node1", "source unmap cam-3", "source unmap cam-3 --node-tag x",
		"cluster create cameras --max-memory lots", "events --table x",
		"cluster info", "cluster info a b", "cluster create cameras --replicas many", "cluster create cameras --quorum 99999999999999999999",
		"cluster create cameras --wait 30", "status --timeout=", "cluster scale cameras --replicas=2x", "completion tcsh", "resolve nope",
		"cluster update cameras", "cluster update cameras --set hz", "cluster update cameras --set hz=501", "cluster update cameras --set dir=/", "cluster update cameras --set hz=20 --unset hz",
		"storage update archive", "storage scale archive", "storage scale archive --tikv 0", "storage create a --parameters x", "storage create a --external-tls", "storage password archive",
		"storage password archive --file nowhere", "storage info nope", "ingestion set cam-1 --sizes axb", "ingestion set cam-1 --queue-key q", "ingestion set cam-1 --directory /in", "frame put cam-1 - --size 8x8",
		"source metadata cam-1 --sizes axb", "frame put cam-1 - --size 0x8", "frame get cam-1 k -o json", "frame rm cam-1 x",
		"frame rm cam-1 ref__cam-2?0?0__9", "frame rm cam-1 cam-1?0?0__9__8x8",
		"instance list", "node info node1", "node info node2 -o json", "node info nope", "object cat a/b -o json", "object cat a/",
	} {
		// Commands that follow events are interrupted when they have printed the last one.
		lines := map[string]int{"events": 4, "events -o json": 4, "source watch cam-1": 2}[line]
		o := clitest.Fixture{API: f, StopAfter: lines}.Run(t, strings.Fields(line)...)
		fmt.Fprintf(&b, "$ framedb %s\n%s%s", line, o.Stdout, o.Stderr)
		if o.Code != 0 {
			fmt.Fprintf(&b, "[exit %d]\n", o.Code)
		}
		b.WriteByte('\n')
	}
	testkit.CheckGolden(t, "testdata/transcript.golden", b.String())
}

func TestExitCodesFollowTheFailure(t *testing.T) {
	t.Parallel()
	for code, want := range map[wire.Code]int{
		wire.CodeInternal: command.ExitFailed, wire.CodeForbidden: command.ExitFailed, wire.CodeDiskFull: command.ExitFailed, wire.CodeTooLarge: command.ExitFailed,
		wire.CodeInvalidArgument: command.ExitUsage, wire.CodeMissingField: command.ExitUsage, wire.CodeUnknownField: command.ExitUsage, wire.CodeMalformed: command.ExitUsage,
		wire.CodeNotFound:      command.ExitNotFound,
		wire.CodeAlreadyExists: command.ExitConflict, wire.CodeConflict: command.ExitConflict, wire.CodeNoLiveNode: command.ExitConflict, wire.CodeNoCluster: command.ExitConflict,
		wire.CodeUnavailable: command.ExitUnavailable, wire.CodeTimeout: command.ExitUnavailable,
	} {
		f := newFakeAPI(t)
		f.Refuse("GET /v1/status", code)
		o := clitest.Fixture{API: f}.Run(t, "status")
		if o.Code != want || !strings.Contains(o.Stderr, "refused as "+string(code)) || o.Stdout != "" {
			t.Errorf("%s: exit %d, want %d; %q", code, o.Code, want, o.Stderr)
		}
	}
	for _, code := range []wire.Code{wire.CodeNoLeader, wire.CodeOutcomeUnknown, wire.CodeOverloaded} {
		if got := command.ExitCode(fmt.Errorf("x: %w", wire.Errorf(code, "y"))); got != command.ExitUnavailable {
			t.Errorf("%s: exit %d", code, got)
		}
	}
}

func TestUnreachableAgentErrorNamesRemedy(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Close()
	o := clitest.Fixture{API: f}.Run(t, "cluster", "list")
	if o.Code != command.ExitUnavailable || !strings.Contains(o.Stderr, "or give its address with --addr or FRAMEDB_ADDR") {
		t.Errorf("exit %d: %s", o.Code, o.Stderr)
	}
}

func TestUnreachableAgentErrorSuggestsSeveralAddresses(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Close()

	for addr, want := range map[string]bool{f.URL: true, f.URL + "," + f.URL: false, "unix://" + t.TempDir() + "/s": false} {
		o := clitest.Fixture{API: f}.Run(t, "cluster", "list", "--addr", addr)
		if got := strings.Contains(o.Stderr, "can list several agents"); got != want {
			t.Errorf("%s: got %q, want the advice: %v", addr, o.Stderr, want)
		}
	}
}

func TestTimeoutBoundsACommand(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.On("GET /v1/clusters", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	if o := (clitest.Fixture{API: f}).Run(t, "cluster", "list", "--timeout", "100ms"); o.Code != command.ExitUnavailable {
		t.Errorf("exit %d: %s", o.Code, o.Stderr)
	}
	ctx, cancel := context.WithCancel(t.Context())
	f.On("GET /v1/clusters", func(_ http.ResponseWriter, r *http.Request) { cancel(); <-r.Context().Done() })
	if o := (clitest.Fixture{API: f, Ctx: ctx}).Run(t, "cluster", "list"); o.Code != command.ExitFailed || !strings.Contains(o.Stderr, "interrupted") {
		t.Errorf("interrupted: exit %d: %s", o.Code, o.Stderr)
	}
}

func TestEmptyListsAreArrays(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	for _, path := range []string{"/v1/clusters", "/v1/nodes", "/v1/sources", "/v1/storage", "/v1/ingestions"} {
		f.Answer("GET "+path, nil)
	}
	f.Answer("GET /v1/status", wire.Status{})
	for _, args := range []string{"cluster list", "node list", "source list", "storage list", "ingestion list"} {
		if o := (clitest.Fixture{API: f}).Run(t, append(strings.Fields(args), "-o", "json")...); o.Stdout != "[]\n" {
			t.Errorf("%s prints %q", args, o.Stdout)
		}
	}
}

func TestCompletionQueriesAgent(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	for line, want := range map[string]string{
		"cluster info |":                         "cameras scans",
		"cluster info s|":                        "scans",
		"cluster info cameras |":                 "",
		"cluster remove cameras s|":              "scans",
		"cluster failover cameras --to |":        "cameras-redis-node-0 cameras-redis-node-1 cameras-redis-node-2",
		"source show |":                          "cam-1 cam-2",
		"source reassign cam-1 |":                "cameras scans",
		"resolve cameras-redis-node-0|":          "cameras-redis-node-0",
		"node label |":                           "node1",
		"node drain |":                           "node1",
		"raft transfer |":                        "node1",
		"cluster create x --max-memory-policy |": "noeviction allkeys-lru allkeys-lfu allkeys-random",
		"cluster create x --node-tag |":          "node-1 node-a gpu",
		"status -o |":                            "table json",
		"events --table cl|":                     "nodes clusters instances persistent mappings ingestions",
		"frame put cam-1 |":                      "",
		"source map new --cluster cam|":          "cameras",
		"source unmap cam-1 --node-tag node-1|":  "node-1",
	} {
		args := append([]string{"__complete"}, strings.Fields(strings.TrimSuffix(line, "|"))...)
		if strings.HasSuffix(line, " |") {
			args = append(args, "")
		}
		var out, errOut bytes.Buffer
		root := newRoot(&command.App{Terminal: command.IsTerminal, Addr: f.URL}, "v1")
		root.SetOut(&out)
		root.SetErr(&errOut)
		root.SetArgs(append(args[:1:1], append([]string{"--addr", f.URL, "--timeout", "1m"}, args[1:]...)...))
		if code := Execute(t.Context(), root); code != 0 {
			t.Errorf("%s: exit %d", line, code)
		}
		var names []string
		for l := range strings.Lines(out.String()) {
			if l = strings.TrimSpace(l); l != "" && !strings.HasPrefix(l, ":") {
				names = append(names, l)
			}
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s offers %q, want %q", line, got, want)
		}
	}
}

func TestByteSizesAreParsedAndFormatted(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int64{
		"0": 0, "1048576": 1 << 20, "64MiB": 64 << 20, "64Mi": 64 << 20, "1.5GiB": 3 << 29, "2GB": 2_000_000_000, "10 kB": 10_000, "7B": 7,
		"": -1, "x": -1, "-1": -1, "1XB": -1, "NaN": -1, "Inf": -1, "1e30GiB": -1, "GiB": -1,
	} {
		var b command.ByteSize
		err := b.Set(text)
		if (err != nil) != (want < 0) || err == nil && int64(b) != want {
			t.Errorf("%q is %d, %v", text, b, err)
		}
	}
	for n, want := range map[int64]string{0: "0 B", 1023: "1023 B", 1 << 10: "1 KiB", 3 << 29: "1.5 GiB", 5 << 20: "5 MiB"} {
		if got := command.FormatBytes(n); got != want {
			t.Errorf("%d is %s", n, got)
		}
	}
}

func TestStatusScreenKeepsProblemsVisible(t *testing.T) {
	t.Parallel()
	var many []wire.Cluster
	for i := range 100 {
		many = append(many, clitest.Cluster(wire.ClusterName(fmt.Sprintf("c-%02d", i)), wire.PhaseReady))
	}
	many[77].Status.Phase, many[88].Status.Phase = wire.PhaseDegraded, wire.PhaseCreating
	shown := command.WorstFirst(many, clusterUrgency)
	if len(shown) != command.StatusRows || shown[0].Name != "c-77" || shown[1].Name != "c-88" || shown[2].Name != "c-00" {
		t.Errorf("%d shown, first %s %s %s", len(shown), shown[0].Name, shown[1].Name, shown[2].Name)
	}
}

func TestNonAgentServerIsDetected(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	for name, answer := range map[string]http.HandlerFunc{
		"404": func(w http.ResponseWriter, _ *http.Request) { http.NotFound(w, nil) },
		"200": func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "<html>") },
	} {
		f.On("GET /healthz", answer)
		if o := (clitest.Fixture{API: f}).Run(t, "cluster", "info", "cameras"); o.Code != command.ExitUnavailable || !strings.Contains(o.Stderr, "is the address right?") {
			t.Errorf("%s: exit %d: %s", name, o.Code, o.Stderr)
		}
	}
}

func TestAgesAreFormatted(t *testing.T) {
	t.Parallel()
	for d, want := range map[time.Duration]string{
		-time.Second: "0s", 1500 * time.Millisecond: "1s", 90 * time.Second: "1m30s", 3*time.Hour + 5*time.Minute: "3h5m", 49 * time.Hour: "2d1h",
	} {
		if got := command.Age(d); got != want {
			t.Errorf("%v is %s", d, got)
		}
	}
}
