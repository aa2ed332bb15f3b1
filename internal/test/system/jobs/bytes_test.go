package jobs

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
)

// An agent of data format 7 has the bucket and the files. The other node reads them through it, and keeps copies.
func TestJobFollowsTheBytesOnTwoNodesAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	_, released := agenttest.ReleaseOf(t, 7)

	origin := linktest.NewOrigin(t)
	twins := map[string]string{"old/a": strings.Repeat("a", 200_000), "old/b": strings.Repeat("b", 200_000)}
	origin.WriteTwins(twins)
	origin.Write("new/c", "c")

	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=site", "FRAMEDB_ORIGINS="+origin.Path)
	home := d.Agents[0]
	home.Binary = released
	d.StartReady()

	home.AwaitOutput("bucket create corpus --node n1", 0, "ready")
	home.AwaitOutput("bucket link corpus/old/ "+origin.Join("old")+" --node n1", 0)
	origin.Write("old/small", "s")
	home.Framedb("job run corpus/old/ before -- head -c1 {}", 0, "before 3 0 0 3")

	home.Kill()
	other := d.Add("other")
	d.Upgrade()

	other.AwaitOutput("job results corpus before", 0, "old/a", "old/b")
	other.Framedb("bucket link corpus/new/ "+origin.Join("new")+" --node other", 0, "shows 1 file")
	wantOutput(other, "job run corpus/new/ near -- cat", "near 1 0 0 1")
	other.AwaitOutput("job run corpus copy --after near --source -- cat {source}", 0)

	t.Log("the first scan that sees ctimes costs the released results nothing")
	wantOutput(other, "job run corpus/old/ before -- head -c1 {}", "before 3 0 0 0")

	const run = "job run corpus/old/ first --content-type text/plain -- head -c1 {}"
	wantOutput(other, run, "first 3 0 0 3")
	origin.Swap("old/a", "old/b")
	wantOutput(other, run, "first 3 0 0 2")
	home.Framedb("job results corpus first", 0, `{"key":"old/a","value":"b"}`, `{"key":"old/b","value":"a"}`)

	origin.WriteAll(map[string]string{"old/a": twins["old/b"], "old/b": twins["old/a"]})
	wantOutput(other, run, "first 3 0 0 0 kept the results of 2 files")
	wantOutput(other, "job run corpus/old/ before -- head -c1 {}", "before 3 0 0 2")
}

// wantOutput runs a command line in a process of its own.
func wantOutput(a *agenttest.Agent, line, want string) {
	a.T.Helper()
	out, _ := a.Command(a.T.Context(), agenttest.Binary(), strings.Fields(line)...).CombinedOutput()
	if !strings.Contains(strings.Join(strings.Fields(string(out)), " "), want) {
		a.T.Errorf("%s at %s: got %q, want %q", line, a.Name, out, want)
	}
}
