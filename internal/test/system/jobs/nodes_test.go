package jobs

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/certstest"
)

// The link between the agents has TLS and tokens. It breaks while the holder's agent is frozen.
func TestWorkerKeepsItsObjectAcrossABrokenLink(t *testing.T) {
	t.Parallel()
	authority := certstest.New(t)
	d := agenttest.NewDeployment(t, 2, "FRAMEDB_API_TOKENS_FILE="+agenttest.File(t, "ada admin admin-0123456789"))
	for _, a := range d.Agents {
		a.Env = append(agenttest.TLSEnv(authority.Agent(t.TempDir())), "FRAMEDB_NODE_TAG=tag-"+string(a.Name))
	}
	d.StartReady()

	home, far := d.Agents[0], d.Agents[1]
	home.Framedb("bucket create corpus --node-tag tag-n1", 0)
	home.Framedb("object put corpus/docs/a "+agenttest.File(t, "a"), 0)
	agenttest.Must(t, d.CatchUp())

	holder := startWorker(t, far)
	holder.awaitChild(1)
	other := startWorker(t, home)

	agenttest.Must(t, far.Signal(syscall.SIGSTOP))
	duplicate := other.awaitChild(1)
	agenttest.Must(t, far.Signal(syscall.SIGCONT))
	awaitGone(t, duplicate)

	agenttest.WriteLine(t, filepath.Join(holder.folder, "go"), "")
	for w, want := range map[*worker]string{holder: "copy 1 0 0 1", other: "copy 1 0 0 0"} {
		if err := w.Wait(); err != nil || !strings.Contains(strings.Join(strings.Fields(w.output.All()), " "), want) {
			t.Errorf("got %v and %q, want success with %q", err, w.output.All(), want)
		}
	}
}
