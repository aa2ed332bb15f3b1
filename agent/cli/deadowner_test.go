package cli

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

func TestTablesShowNoStaleHealthOfADeadOwner(t *testing.T) {
	t.Parallel()
	f, st := newFakeAPI(t), clitest.Status()
	st.Members[0].Alive = false // the owner of the cluster cameras and the instance archive
	f.Answer("GET /v1/status", st)

	cluster, archive := clitest.Cluster("cameras", wire.PhaseReady), clitest.Stored("archive", wire.PhaseReady)
	cluster.Status.Phase, archive.Status.Phase = findings.PhaseUnknown, findings.PhaseUnknown
	f.Answer("GET /v1/clusters/cameras", cluster)
	f.Answer("GET /v1/storage", []wire.PersistentInstance{archive})

	for line, wants := range map[string][]string{
		"status":               {"archive node-1 unknown tidb ? ", "node1 node node1 does not answer"},
		"storage list":         {"archive node-1 unknown tidb ? "},
		"cluster info cameras": {"Phase unknown", "Members ? of 3 ready"},
	} {
		o := clitest.Fixture{API: f}.Run(t, strings.Fields(line)...)
		got := strings.Join(strings.Fields(o.Stdout), " ")

		for _, want := range wants {
			if o.Code != 0 || !strings.Contains(got, want) {
				t.Errorf("%s: got exit code %d and\n%s%s\nwant %q", line, o.Code, o.Stdout, o.Stderr, want)
			}
		}
	}
}

func TestStatusNamesADeadNodeBeforeItsEffects(t *testing.T) {
	t.Parallel()
	f, st := newFakeAPI(t), clitest.Status()
	st.Node, st.Members[0].Alive = st.Members[1].Name, false
	archive := &st.Storage[0].Status
	archive.Phase, archive.Engine = wire.PhaseDegraded, wire.EngineMariaDB
	f.Answer("GET /v1/status", st)

	got := strings.Join(strings.Fields(clitest.Fixture{API: f}.Run(t, "status").Stdout), " ")
	for _, want := range []string{"DEGRADED " + st.Members[0].Gone(), "archive node-1 degraded mariadb 0/1"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s\nwant %q", got, want)
		}
	}
}
