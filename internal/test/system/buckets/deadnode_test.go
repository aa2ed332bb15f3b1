package buckets

import (
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestDeadNodeIsTheOnlyProblemOfItsBuckets(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 1)
	a, home := d.Agents[0], d.Add("n2", "FRAMEDB_NODE_TAG=edge")
	d.StartReady()

	home.Framedb("bucket create corpus", 0)
	home.Framedb("storage create rows", 0)
	home.Framedb("bucket link corpus/linked/ "+t.TempDir(), 0)
	agenttest.Must(t, putCorpus(a, "a", noiseSize))

	wantOneProblem := func() {
		t.Helper()
		for _, line := range []string{"bucket list", "bucket info corpus", "storage list", "storage info rows"} {
			out, _ := a.Execute(t.Context(), strings.Fields(line)...)
			if !strings.Contains(out, "node n2 does not answer") && !strings.Contains(out, "node n2, which is gone") {
				t.Errorf("%s: got\n%s\nwant the node as the reason", line, out)
			}
		}

		list, err := a.Client().Findings(t.Context())
		agenttest.Must(t, err)
		list = slices.DeleteFunc(list, func(f wire.Finding) bool { return f.Notice })
		if len(list) != 1 || list[0].Check != findings.Members || list[0].Grade != wire.GradeWrong || !strings.Contains(list[0].Remedy, "corpus, rows") {
			t.Fatalf("got %+v, want only the node, with its instances", list)
		}
	}

	// The databases go on running, so only the agent's silence shows the fault.
	home.Kill()
	a.AwaitStatus(6, "agent n2 does not answer")
	wantOneProblem()

	home.KillServers()
	a.AwaitOutput("storage list", 0, "which is gone")
	wantOneProblem()

	// The node will not return, and its disk goes into the other node.
	status, _ := a.RunStatus()
	_, advice, _ := strings.Cut(status, "DEGRADED")
	copyFolder(t, folderOfCorpus(home), a.BodiesDir())
	a.Follow(advice, "framedb bucket adopt", "NEW", "n1")
	agenttest.Must(t, checkCorpus(a, "a", noiseSize))
}
