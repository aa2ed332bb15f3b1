package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/client/wire"
)

func TestStatusScreenFitsManyNodes(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	st := clitest.Status()
	for i := range 100 {
		st.Members = append(st.Members, wire.Member{Name: wire.NodeName(fmt.Sprintf("n-%02d", i)), Alive: true, Version: "v1"})
	}
	st.Members[80].Alive, st.Members[90].Voter = false, true
	f.Answer("GET /v1/status", st)
	o := clitest.Fixture{API: f}.Run(t, "status")
	lines := strings.Split(o.Stdout, "\n")
	for i, want := range []string{"node2 ", "n-77 ", "node3 ", "node1 ", "n-87 ", "n-00 "} {
		if !strings.HasPrefix(lines[4+i], want) {
			t.Errorf("row %d is %q, want %s", i, lines[4+i], want)
		}
	}
	for _, want := range []string{"and 83 more; see framedb node list", "103 nodes (101 alive, 3 voters)", "versions differ: v1 on 100 nodes, v2 on 1 node"} {
		if !strings.Contains(o.Stdout, want) {
			t.Errorf("%q is not said:\n%s", want, o.Stdout)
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
		st := clitest.Status()
		st.Members[2].Alive = c.alive
		f := newFakeAPI(t)
		f.Answer("GET /v1/status", st)
		f.Answer("GET /v1/nodes", []wire.Node{{Name: "node3", Draining: true}})
		f.Answer("GET /v1/nodes/node3/drain", c.drain)

		for _, command := range [][]string{{"status"}, {"node", "list"}} {
			got := clitest.Fixture{API: f}.Run(t, command...).Stdout
			if !regexp.MustCompile(`(?m)^node3 .* ` + c.want + ` +reader`).MatchString(got) {
				t.Errorf("got\n%s\nwant node3 as %s", got, c.want)
			}
		}
	}
}

func TestNodeStateStaysDrainingWithVoteOrWithoutLeader(t *testing.T) {
	t.Parallel()
	leaderless, voting := clitest.Status(), clitest.Status()
	leaderless.Leader = ""
	voting.Members[2].Voter = true
	voting.Members = append(voting.Members, wire.Member{Name: "node4", Alive: true})

	for _, st := range []wire.Status{leaderless, voting} {
		f := newFakeAPI(t)
		f.Answer("GET /v1/status", st)
		f.Answer("GET /v1/nodes/node3/drain", wire.DrainStatus{})

		got := clitest.Fixture{API: f}.Run(t, "status").Stdout
		if !strings.Contains(got, " draining ") {
			t.Errorf("got\n%s\nwant node3 as draining", got)
		}
	}
}

func TestStatusAsksForDrainsConcurrently(t *testing.T) {
	t.Parallel()
	st := clitest.Status()
	st.Members[1].Draining = true
	f := newFakeAPI(t)
	f.Answer("GET /v1/status", st)

	// The first node's answer waits for the question about the second.
	asked, markAsked := context.WithCancel(t.Context())
	defer markAsked()
	f.On("GET /v1/nodes/node2/drain", func(w http.ResponseWriter, _ *http.Request) {
		<-asked.Done()
		json.NewEncoder(w).Encode(wire.DrainStatus{})
	})
	f.On("GET /v1/nodes/node3/drain", func(w http.ResponseWriter, _ *http.Request) {
		markAsked()
		json.NewEncoder(w).Encode(wire.DrainStatus{})
	})

	got := clitest.Fixture{API: f}.Run(t, "status").Stdout
	if !strings.Contains(got, " off ") || !strings.Contains(got, " drained ") {
		t.Errorf("got\n%s\nwant node2 as off and node3 as drained", got)
	}
}
