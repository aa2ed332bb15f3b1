package agent

import (
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/raftstore/state"
)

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
		a.clockCheck().Compare(t.Context())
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
