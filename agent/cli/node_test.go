package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/fleet/placement"
)

func TestDrainWaitsUntilNodeHasNoVoteOrWork(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.answer("PUT /v1/nodes/node1/drain", wire.Node{Name: "node1", Draining: true})
	var polls atomic.Int32
	f.on("GET /v1/status", func(w http.ResponseWriter, _ *http.Request) {
		st := status()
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
	o := cliFixture{api: f}.run(t, "node", "drain", "node1")
	if o.code != 0 || polls.Load() != 3 || !strings.HasPrefix(o.stdout, "node1 is drained\n\nthese instances keep their data on the node:\n") ||
		strings.Count(o.stdout, "cameras-redis-node-") != 3 {
		t.Errorf("exit %d after %d looks: %s%s", o.code, polls.Load(), o.stdout, o.stderr)
	}
	if got := f.callsWith("PUT"); len(got) != 1 || got[0] != `PUT /v1/nodes/node1/drain {"draining":true}` {
		t.Errorf("asked %v", got)
	}
}

func TestDrainReportsRemainingWork(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.answer("PUT /v1/nodes/node1/drain", wire.Node{Name: "node1", Draining: true})
	o := cliFixture{api: f}.run(t, "node", "drain", "node1") // node3 drains, too: nobody is there to vote instead
	if o.code != 0 || !strings.HasPrefix(o.stdout, "node1 is drained\nit keeps its vote in Raft") {
		t.Errorf("exit %d: %s%s", o.code, o.stdout, o.stderr)
	}
	st := status()
	st.Members[2].Draining, st.Clusters = false, nil
	f.answer("GET /v1/status", st)
	o = cliFixture{api: f}.run(t, "node", "drain", "node1", "--wait", "0s")
	if o.code != exitUnavailable || !strings.Contains(o.stderr, "node1 is still draining: it has a vote; see") || o.stdout != "" {
		t.Errorf("exit %d: %s%s", o.code, o.stdout, o.stderr)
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
		f.answer("PUT /v1/nodes/node1/drain", wire.Node{Name: "node1", Draining: true})
		f.answer("GET /v1/nodes/node1/drain", wire.DrainStatus{Staying: staying})

		got := cliFixture{api: f}.run(t, "node", "drain", "node1").stdout
		if !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("got\n%s\nwant %s", got, want)
		}
	}
}

func TestDrainWaitsOnlyForMovableWork(t *testing.T) {
	t.Parallel()
	st := status()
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
		st := status()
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
	f.answer("GET /v1/nodes", []wire.Node{{Name: "node1", Label: "gpu"}, {Name: "node9", Version: "v0"}})
	st := status()
	st.Members = append(st.Members, wire.Member{Name: "forgotten"})
	f.answer("GET /v1/status", st)
	o := cliFixture{api: f}.run(t, "node", "list", "-o", "json")
	var rows []nodeRow
	if err := json.Unmarshal([]byte(o.stdout), &rows); err != nil || len(rows) != 4 {
		t.Fatalf("%s: %v", o.stdout, err)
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
	f.answer("DELETE /v1/nodes/node2", wire.Node{Name: "node2"})
	if o := (cliFixture{api: f, terminal: true, stdin: "n\n"}).run(t, "node", "remove", "node2"); o.code != exitFailed || len(f.callsWith("DELETE")) != 0 {
		t.Errorf("exit %d, asked %v", o.code, f.callsWith("DELETE"))
	}
	f.refuse("DELETE /v1/nodes/node2", wire.CodeConflict)
	if o := (cliFixture{api: f, terminal: true}).run(t, "node", "remove", "node2", "-y"); o.code != exitConflict || len(f.callsWith("DELETE")) != 1 {
		t.Errorf("alive: exit %d, %s", o.code, o.stderr)
	}
}

func TestRaftReportsMissingLeader(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	st := raftStatus()
	st.Leader = ""
	f.answer("GET /v1/raft", st)
	if o := (cliFixture{api: f}).run(t, "raft", "status"); o.code != 0 || !strings.HasPrefix(o.stdout, "NO LEADER") {
		t.Errorf("exit %d: %s", o.code, o.stdout)
	}
}

func TestStatusScreenFitsManyNodes(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	st := status()
	for i := range 100 {
		st.Members = append(st.Members, wire.Member{Name: wire.NodeName(fmt.Sprintf("n-%02d", i)), Alive: true, Version: "v1"})
	}
	st.Members[80].Alive, st.Members[90].Voter = false, true
	f.answer("GET /v1/status", st)
	o := cliFixture{api: f}.run(t, "status")
	lines := strings.Split(o.stdout, "\n")
	for i, want := range []string{"node2 ", "n-77 ", "node3 ", "node1 ", "n-87 ", "n-00 "} {
		if !strings.HasPrefix(lines[4+i], want) {
			t.Errorf("row %d is %q, want %s", i, lines[4+i], want)
		}
	}
	for _, want := range []string{"and 83 more; see framedb node list", "103 nodes (101 alive, 3 voters)", "versions differ: v1 on 100 nodes, v2 on 1 node"} {
		if !strings.Contains(o.stdout, want) {
			t.Errorf("%q is not said:\n%s", want, o.stdout)
		}
	}
}

func TestNodeStateShowsFinishedDrain(t *testing.T) {
	t.Parallel()
	left := []wire.DrainItem{{Source: "cam-1"}}
	for _, c := range []struct {
		alive bool
		drain wire.DrainStatus
		want  string
	}{
		{true, wire.DrainStatus{}, "drained"},
		{true, wire.DrainStatus{Pending: left}, "draining"},
		{true, wire.DrainStatus{Staying: left}, "draining"},
		{false, wire.DrainStatus{}, "off"},
		{false, wire.DrainStatus{Staying: left}, "dead"},
	} {
		st := status()
		st.Members[2].Alive = c.alive
		f := newFakeAPI(t)
		f.answer("GET /v1/status", st)
		f.answer("GET /v1/nodes", []wire.Node{{Name: "node3", Draining: true}})
		f.answer("GET /v1/nodes/node3/drain", c.drain)

		for _, command := range [][]string{{"status"}, {"node", "list"}} {
			got := cliFixture{api: f}.run(t, command...).stdout
			if !regexp.MustCompile(`(?m)^node3 .* ` + c.want + ` +reader`).MatchString(got) {
				t.Errorf("got\n%s\nwant node3 as %s", got, c.want)
			}
		}
	}
}

func TestNodeStateStaysDrainingWithVoteOrWithoutLeader(t *testing.T) {
	t.Parallel()
	leaderless, voting := status(), status()
	leaderless.Leader = ""
	voting.Members[2].Voter = true
	voting.Members = append(voting.Members, wire.Member{Name: "node4", Alive: true})

	for _, st := range []wire.Status{leaderless, voting} {
		f := newFakeAPI(t)
		f.answer("GET /v1/status", st)
		f.answer("GET /v1/nodes/node3/drain", wire.DrainStatus{})

		got := cliFixture{api: f}.run(t, "status").stdout
		if !strings.Contains(got, " draining ") {
			t.Errorf("got\n%s\nwant node3 as draining", got)
		}
	}
}

func TestStatusAsksForDrainsConcurrently(t *testing.T) {
	t.Parallel()
	st := status()
	st.Members[1].Draining = true
	f := newFakeAPI(t)
	f.answer("GET /v1/status", st)

	// The first node's answer waits for the question about the second.
	asked, markAsked := context.WithCancel(t.Context())
	defer markAsked()
	f.on("GET /v1/nodes/node2/drain", func(w http.ResponseWriter, _ *http.Request) {
		<-asked.Done()
		json.NewEncoder(w).Encode(wire.DrainStatus{})
	})
	f.on("GET /v1/nodes/node3/drain", func(w http.ResponseWriter, _ *http.Request) {
		markAsked()
		json.NewEncoder(w).Encode(wire.DrainStatus{})
	})

	got := cliFixture{api: f}.run(t, "status").stdout
	if !strings.Contains(got, " off ") || !strings.Contains(got, " drained ") {
		t.Errorf("got\n%s\nwant node2 as off and node3 as drained", got)
	}
}
