package clusters

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

func TestCreateSendsRequestedSpec(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("POST /v1/clusters", clitest.Cluster("cameras", wire.PhaseReady))
	o := clitest.Fixture{API: f}.Run(t, "cluster", "create", "cameras", "--replicas", "5", "--metrics", "--backup", "--max-memory", "1.5GiB",
		"--max-memory-policy", "allkeys-lru", "--down-after", "5s", "--failover-timeout", "1m", "--parallel-syncs", "2")
	want := `POST /v1/clusters?wait=0s {"name":"cameras","node_tag":"node-1","replicas":5,"quorum":3,"enable_metrics":true,"backup":true,` +
		`"max_memory":1610612736,"max_memory_policy":"allkeys-lru","down_after_ms":5000,"failover_timeout_ms":60000,"parallel_syncs":2}`
	if got := f.CallsWith("POST"); o.Code != 0 || len(got) != 1 || got[0] != want {
		t.Errorf("exit %d %s\n got %v\nwant %s", o.Code, o.Stderr, got, want)
	}
}

func TestScaleKeepsTheQuorumAndNamesItsFlag(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.On("PATCH /v1/clusters/cameras", clitest.Failure(&wire.Error{Code: wire.CodeInvalidArgument, Field: "quorum", Message: "quorum: too high"}))

	o := clitest.Fixture{API: f}.Run(t, "cluster", "scale", "cameras", "--replicas", "1")
	if got := f.CallsWith("PATCH"); len(got) != 1 || !strings.HasSuffix(got[0], `{"replicas":1}`) {
		t.Errorf("got %v, want a change of the replicas alone", got)
	}
	if !strings.Contains(o.Stderr, "--quorum: too high") {
		t.Errorf("got %q, want an error that names --quorum", o.Stderr)
	}
}

func TestCreateFollowsTheClusterUntilItIsReady(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("POST /v1/clusters", clitest.Cluster("cameras", wire.PhaseCreating))
	other, _ := json.Marshal(clitest.Cluster("others", wire.PhaseReady))
	behind := clitest.Cluster("cameras", wire.PhaseReady) // ready as it was before the newest change
	behind.Status.ObservedGeneration, behind.Status.Master = 1, "cameras-redis-node-7"
	old, _ := json.Marshal(behind)
	ready, _ := json.Marshal(clitest.Cluster("cameras", wire.PhaseReady))
	f.Events(wire.Event{Index: 11, Table: wire.TableClusters, Op: wire.OpPut, Key: "others", After: other},
		wire.Event{Index: 12, Table: wire.TableClusters, Op: wire.OpPut, Key: "cameras", After: old},
		wire.Event{Index: 13, Table: wire.TableClusters, Op: wire.OpPut, Key: "cameras", After: ready})
	o := clitest.Fixture{API: f, Terminal: true}.Run(t, "cluster", "create", "cameras", "--node-tag", "node-1")
	if o.Code != 0 || !strings.Contains(o.Stdout, "ready  3/3      cameras-redis-node-0  node1") {
		t.Errorf("exit %d: %s%s", o.Code, o.Stdout, o.Stderr)
	}
	if !strings.Contains(o.Stderr, "creating cameras [==========                    ] 1/3 members ready") {
		t.Errorf("no progress on a terminal: %q", o.Stderr)
	}
	if got := f.CallsWith("GET /v1/events"); len(got) != 1 || got[0] != "GET /v1/events?index=9&table=clusters" {
		t.Errorf("asked %v", got)
	}
}

func TestCreateReportsReadinessTimeout(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("POST /v1/clusters", clitest.Cluster("cameras", wire.PhaseCreating))
	f.Events()
	o := clitest.Fixture{API: f}.Run(t, "cluster", "create", "cameras", "--node-tag", "node-1", "--wait", "100ms", "-o", "json")
	var printed wire.Cluster
	if err := json.Unmarshal([]byte(o.Stdout), &printed); err != nil || printed.Status.Phase != wire.PhaseCreating {
		t.Errorf("printed %q: %v", o.Stdout, err)
	}
	if o.Code != command.ExitUnavailable || !strings.Contains(o.Stderr, "cluster cameras is creating") {
		t.Errorf("exit %d: %s", o.Code, o.Stderr)
	}
	removing, _ := json.Marshal(clitest.Cluster("cameras", wire.PhaseRemoving))
	f.Events(wire.Event{Index: 12, Table: wire.TableClusters, Op: wire.OpPut, Key: "cameras", After: removing})
	if o := (clitest.Fixture{API: f}).Run(t, "cluster", "create", "cameras", "--node-tag", "node-1"); o.Code != command.ExitConflict {
		t.Errorf("removed meanwhile: exit %d: %s", o.Code, o.Stderr)
	}
	f.Events(wire.Event{Index: 12, Table: wire.TableClusters, Op: wire.OpDelete, Key: "cameras"})
	if o := (clitest.Fixture{API: f}).Run(t, "cluster", "create", "cameras", "--node-tag", "node-1"); o.Code != command.ExitConflict {
		t.Errorf("gone meanwhile: exit %d: %s", o.Code, o.Stderr)
	}
}

func TestRemoveContinuesAfterFailure(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("DELETE /v1/clusters/b", wire.RemovedCluster{})
	o := clitest.Fixture{API: f}.Run(t, "cluster", "remove", "a", "b", "c")
	if o.Code != command.ExitNotFound || o.Stdout != "b is removed\n" || strings.Count(o.Stderr, "is unknown") != 2 || !strings.Contains(o.Stderr, "\nc: ") {
		t.Errorf("exit %d: %s%s", o.Code, o.Stdout, o.Stderr)
	}
}

func TestPendingRemovalIsNotReportedAsDone(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("DELETE /v1/clusters/cameras", wire.RemovedCluster{Moved: []wire.Mapping{{Source: "cam-1", NodeTag: "node-1", Cluster: "scans"}}})
	for name, tc := range map[string]struct {
		left  wire.Phase // "" for none
		code  int
		state string
	}{
		"gone":           {"", 0, "removed"},
		"going":          {wire.PhaseRemoving, command.ExitUnavailable, "removing"},
		"made anew":      {wire.PhaseCreating, 0, "removed"},
		"cannot be seen": {"?", command.ExitFailed, "removing"},
	} {
		switch tc.left {
		case "":
			f.Refuse("GET /v1/clusters/cameras", wire.CodeNotFound)
		case "?":
			f.Refuse("GET /v1/clusters/cameras", wire.CodeInternal)
		default:
			f.Answer("GET /v1/clusters/cameras", clitest.Cluster("cameras", tc.left))
		}
		o := clitest.Fixture{API: f}.Run(t, "cluster", "remove", "cameras", "--wait", "4s", "-o", "json")
		var printed []command.RemoveOutput
		if err := json.Unmarshal([]byte(o.Stdout), &printed); err != nil || len(printed) != 1 || printed[0].State != tc.state || len(printed[0].Moved) != 1 {
			t.Errorf("%s: printed %s: %v", name, o.Stdout, err)
		}
		if o.Code != tc.code || (tc.code == command.ExitUnavailable) != strings.Contains(o.Stderr, "is still being removed") {
			t.Errorf("%s: exit %d: %s", name, o.Code, o.Stderr)
		}
	}
}

func TestAllowedMemoryPoliciesKeepsSharedList(t *testing.T) {
	allowedMemoryPolicies()

	if got := strings.Join(wire.MemoryPolicies, " "); !strings.Contains(got, "volatile-lru") {
		t.Errorf("got the policies %q, want volatile-lru among them", got)
	}
}

func TestClusterSettingsAreSent(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("PATCH /v1/clusters/cameras", clitest.Cluster("cameras", wire.PhaseReady))
	f.Answer("POST /v1/clusters", clitest.Cluster("cameras", wire.PhaseReady))
	for args, want := range map[string]string{
		"update cameras --set maxmemory=2gb --set maxmemory-policy=allkeys-lru --set hz=20 --set notify-keyspace-events= --unset timeout": `{"max_memory":2147483648,"max_memory_policy":"allkeys-lru","settings":{"hz":"20","notify-keyspace-events":"","timeout":null}}`,
		"update cameras --max-memory 1GiB --set maxmemory=2gb --backup=false --metrics --down-after 5s":                                   `{"enable_metrics":true,"backup":false,"max_memory":1073741824,"down_after_ms":5000}`,
		`update cameras --metadata {"a":1}`: `{"metadata":{"a":1}}`,
	} {
		got, o := clitest.ChangeSentBy(t, f, "", append([]string{"cluster"}, strings.Fields(args)...)...)
		if got != "PATCH /v1/clusters/cameras?wait=0s "+want || o.Code != 0 {
			t.Errorf("%s: exit %d %s\n got %s\nwant %s", args, o.Code, o.Stderr, got, want)
		}
	}
	got, _ := clitest.ChangeSentBy(t, f, "", "cluster", "create", "cameras", "--node-tag", "n", "--set", "maxmemory=1gb", "--set", "hz=20", "--set", "appendonly=yes")
	want := `POST /v1/clusters?wait=0s {"name":"cameras","node_tag":"n","replicas":1,"quorum":1,"enable_metrics":false,"backup":true,"max_memory":1073741824,` +
		`"max_memory_policy":"","down_after_ms":0,"failover_timeout_ms":0,"parallel_syncs":0,"settings":{"hz":"20"}}`
	if got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}
