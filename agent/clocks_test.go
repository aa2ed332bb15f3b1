package agent

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/framedb/framedb/agent/internal/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/peers/clocks"
	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestWitnessesAreTheNextLiveAgents(t *testing.T) {
	var members []wire.Member
	for _, name := range "abcdefghijkl" {
		members = append(members, wire.Member{Name: wire.NodeName(name), Alive: name != 'k'})
	}

	var got string
	for _, m := range witnesses(members, "i") {
		got += string(m.Name)
	}
	if want := "jlabcdef"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestClockThatDiffersIsAProblemAndAJumpANotice(t *testing.T) {
	for doubt, want := range map[clocks.Doubt]string{
		{Ahead: -2 * time.Hour, Jump: time.Hour}: "false the clock of node n1 is 2h0m0s behind the other agents",
		{Database: "archive", Jump: time.Hour}:   "true the clock of the database of archive has jumped 1h0m0s forward",
	} {
		f := clockFindings("n1", []clocks.Doubt{doubt})[0]
		if got := fmt.Sprint(f.Notice, " ", f.What); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestClockIsComparedWithTheLastRunAndWithOtherAgents(t *testing.T) {
	t.Parallel()
	a := newLeader(t)
	dir, err := datadir.Open(t.TempDir())
	agenttest.Must(t, err)
	defer dir.Close(false)
	a.dir = dir

	expectAfterStart := func(when string, want bool) {
		t.Helper()
		agenttest.Must(t, openClocks(t.Context(), a))
		a.clockCheck().compareClocks(t.Context())
		if got := a.clocks.TrustsOwn(); got != want {
			t.Errorf("%s: got trust %v, want %v", when, got, want)
		}
	}
	expectAfterStart("at first", true)
	expectAfterStart("after a restart", true)

	past := time.Now().Add(-48 * time.Hour)
	agenttest.Must(t, os.Chtimes(dir.Join(datadir.ClockFile), past, past))
	expectAfterStart("two days later", false)
	expectAfterStart("after another restart", false)
	agenttest.Must(t, os.Remove(dir.Join(datadir.ClockFile)))

	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", past.UTC().Format(http.TimeFormat))
		w.WriteHeader(http.StatusServiceUnavailable) // an agent that is not ready has a clock too
	}))
	defer other.Close()
	_, err = a.store.Propose(t.Context(), "", state.RegisterNode{Node: wire.Node{Name: "n2", Address: other.Listener.Addr().String()}})
	agenttest.Must(t, err)
	expectAfterStart("beside an agent that disagrees", false)
}
