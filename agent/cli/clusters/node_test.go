package clusters

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/routing/placement"
)

func TestDrainWaitsUntilNodeHasNoVoteOrWork(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("PUT /v1/nodes/node1/drain", wire.Node{Name: "node1", Draining: true})
	f.Answer("GET /v1/nodes/node1/drain", wire.DrainStatus{})
	var polls atomic.Int32
	f.On("GET /v1/status", func(w http.ResponseWriter, _ *http.Request) {
		st := clitest.Status()
		st.Members[2].Draining = false // node3 carries the tag, too, and does not vote
		st.Driver = "kubernetes"
		switch polls.Add(1) {
		case 1:
		case 2:
			st.Members[0].Voter = false
		default:
			st.Members[0].Voter, st.Clusters = false, nil
		}
		json.NewEncoder(w).Encode(st)
	})
	o := clitest.Fixture{API: f}.Run(t, "node", "drain", "node1")
	if o.Code != 0 || polls.Load() != 3 || !strings.HasPrefix(o.Stdout, "node1 is drained\n\nthese instances keep their data on the node:\n") ||
		strings.Count(o.Stdout, "cameras-redis-node-") != 3 {
		t.Errorf("exit %d after %d looks: %s%s", o.Code, polls.Load(), o.Stdout, o.Stderr)
	}
	if got := f.CallsWith("PUT"); len(got) != 1 || got[0] != `PUT /v1/nodes/node1/drain {"draining":true}` {
		t.Errorf("asked %v", got)
	}
}

func TestDrainReportsRemainingWork(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("PUT /v1/nodes/node1/drain", wire.Node{Name: "node1", Draining: true})
	f.Answer("GET /v1/nodes/node1/drain", wire.DrainStatus{})
	o := clitest.Fixture{API: f}.Run(t, "node", "drain", "node1") // node3 drains, too: nobody is there to vote instead
	if o.Code != 0 || !strings.HasPrefix(o.Stdout, "node1 is drained\nit keeps its vote in Raft") {
		t.Errorf("exit %d: %s%s", o.Code, o.Stdout, o.Stderr)
	}
	st := clitest.Status()
	st.Members[2].Draining, st.Clusters = false, nil
	f.Answer("GET /v1/status", st)
	o = clitest.Fixture{API: f}.Run(t, "node", "drain", "node1", "--wait", "0s")
	if o.Code != command.ExitUnavailable || !strings.Contains(o.Stderr, "node1 is still draining: it has a vote; see") || o.Stdout != "" {
		t.Errorf("exit %d: %s%s", o.Code, o.Stdout, o.Stderr)
	}
}

func TestDrainAsksNoRemedyForDataInAMaintenance(t *testing.T) {
	t.Parallel()
	bucket := wire.DrainItem{Instance: "corpus", Reason: "only here", Command: "move-bucket"}
	source := wire.DrainItem{Source: "badges", Reason: "not placed", Command: "move-source"}

	for want, staying := range map[string][]wire.DrainItem{
		`^node1 is drained, except for its data\n.*\n\nfor a maintenance.*\n.*RETIRE THE NODE\ncorpus `: {bucket},
		`still in use\n.*\n\n.*REMEDY\nbadges .*\n\nfor a maintenance.*\n.*\ncorpus `:                   {bucket, source},
	} {
		f := newFakeAPI(t)
		f.Answer("PUT /v1/nodes/node1/drain", wire.Node{Name: "node1", Draining: true})
		f.Answer("GET /v1/nodes/node1/drain", wire.DrainStatus{Staying: staying})

		got := clitest.Fixture{API: f}.Run(t, "node", "drain", "node1")
		if !regexp.MustCompile(want).MatchString(got.Stdout) {
			t.Errorf("got\n%s\nwant %s", got.Stdout, want)
		}
		if isInUse := len(staying) > 1; (got.Code != 0) != isInUse {
			t.Errorf("got the exit code %d for %v, want a failure only for a source", got.Code, staying)
		}
	}
}

func TestDrainWaitsOnlyForMovableWork(t *testing.T) {
	t.Parallel()
	st := clitest.Status()
	st.Members[0].Leader = true
	st.Driver = "kubernetes"
	tagged := []wire.NodeTag{"node-1"}
	const all = "a vote and 2 clusters that another agent can manage"
	for name, tc := range map[string]struct {
		other wire.Member
		left  string
	}{
		"takes it":             {wire.Member{Name: "b", Alive: true, Tags: tagged}, all},
		"takes the leadership": {wire.Member{Name: "b", Alive: true, Voter: true}, "the leadership"},
		"other tag":            {wire.Member{Name: "b", Alive: true, Tags: []wire.NodeTag{"node-a"}}, "a vote"},
		"dead":                 {wire.Member{Name: "b", Tags: tagged}, ""},
		"draining":             {wire.Member{Name: "b", Alive: true, Draining: true, Tags: tagged}, ""},
		"itself":               {wire.Member{Name: "node1", Alive: true, Tags: tagged}, ""},
	} {
		st.Members = []wire.Member{st.Members[0], tc.other}
		if got := placement.RemainingWork(&st, "node1"); got != tc.left {
			t.Errorf("%s: left is %q, want %q", name, got, tc.left)
		}
	}
}

func TestDrainDoesNotWaitForClustersThatStay(t *testing.T) {
	t.Parallel()
	for driver, node := range map[string]wire.NodeName{"process": "", "kubernetes": "node1"} {
		st := clitest.Status()
		st.Driver = driver
		st.Members = []wire.Member{{Name: "node1"}, {Name: "b", Alive: true, Tags: []wire.NodeTag{"node-1"}}}
		for i := range st.Clusters {
			st.Clusters[i].Node = node
		}

		if got := placement.RemainingWork(&st, "node1"); got != "" {
			t.Errorf("%s: got %q, want nothing to wait for", driver, got)
		}
	}
}

func TestNodeListMergesNodesAndMembers(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("GET /v1/nodes", []wire.Node{{Name: "node1", Label: "gpu"}, {Name: "node9", Version: "v0"}})
	st := clitest.Status()
	st.Members = append(st.Members, wire.Member{Name: "forgotten"})
	f.Answer("GET /v1/status", st)
	o := clitest.Fixture{API: f}.Run(t, "node", "list", "-o", "json")
	var rows []nodeRow
	if err := json.Unmarshal([]byte(o.Stdout), &rows); err != nil || len(rows) != 4 {
		t.Fatalf("%s: %v", o.Stdout, err)
	}
	if r := rows[0]; !r.Alive || !r.Leader || r.Owned != 2 || r.Label != "gpu" {
		t.Errorf("registered and alive: %+v", r)
	}
	if r := rows[2]; r.Name != "node3" || !r.Draining || r.Address != "127.0.0.3:5000" || !r.Alive {
		t.Errorf("not registered yet: %+v", r)
	}
	if r := rows[3]; r.Name != "node9" || r.Alive || r.Version != "v0" {
		t.Errorf("gone: %+v", r)
	}
}

func TestNodeRemoveAsksForConfirmation(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("DELETE /v1/nodes/node2", wire.Node{Name: "node2"})
	if o := (clitest.Fixture{API: f, Terminal: true, Stdin: "n\n"}).Run(t, "node", "remove", "node2"); o.Code != command.ExitFailed || len(f.CallsWith("DELETE")) != 0 {
		t.Errorf("exit %d, asked %v", o.Code, f.CallsWith("DELETE"))
	}
	f.Refuse("DELETE /v1/nodes/node2", wire.CodeConflict)
	if o := (clitest.Fixture{API: f, Terminal: true}).Run(t, "node", "remove", "node2", "-y"); o.Code != command.ExitConflict || len(f.CallsWith("DELETE")) != 1 {
		t.Errorf("alive: exit %d, %s", o.Code, o.Stderr)
	}
}

func TestRaftReportsMissingLeader(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	st := clitest.RaftStatus()
	st.Leader = ""
	f.Answer("GET /v1/raft", st)
	if o := (clitest.Fixture{API: f}).Run(t, "raft", "status"); o.Code != 0 || !strings.HasPrefix(o.Stdout, "NO LEADER") {
		t.Errorf("exit %d: %s", o.Code, o.Stdout)
	}
}
