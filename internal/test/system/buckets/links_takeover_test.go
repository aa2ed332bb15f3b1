package buckets

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
)

func awaitLinkOn(a *agenttest.Agent, node wire.NodeName) {
	a.T.Helper()
	testkit.Eventually(a.T, func() error {
		statuses, err := a.Client().ScanLinks(a.T.Context(), "corpus", wire.ScanLinks{IfNew: true}, nil)
		if err != nil || statuses[0].Node != node || statuses[0].State != wire.LinkReady {
			return fmt.Errorf("got %+v and %v, want a ready link of %s", statuses, err, node)
		}
		return nil
	})
}

// The bucket and the worker are on a node without the mount, so each read and each scan needs the link's node.
func TestSharedLinkOutlivesItsNode(t *testing.T) {
	t.Parallel()
	origin := linktest.NewOrigin(t)
	files := map[string]string{"ignored.tmp": "ignored"}
	for i := range 12 {
		files[fmt.Sprint("file", i)] = fmt.Sprint("text ", i)
	}
	origin.WriteAll(files)

	d := agenttest.NewDeployment(t, 3, "FRAMEDB_NODE_TAG=site")
	home, first, second := d.Agents[0], d.Agents[1], d.Agents[2]
	first.Env = []string{"FRAMEDB_ORIGINS=" + origin.Path}
	second.Env = first.Env
	d.StartReady()
	home.Framedb("bucket create corpus", 0)
	agenttest.Must(t, d.CatchUp())

	// Asked by the command line, a development agent would allow the directory for good.
	first.Change(http.MethodPost, "/v1/buckets/corpus/links", fmt.Sprintf(`{"folder": "nas/", "origin": %q, "shared": true, "exclude": ["*.tmp"]}`, origin.Path))
	agenttest.Must(t, d.CatchUp())
	awaitLinkOn(home, "n2")

	t.Log("the node is lost during a job")
	gate := t.TempDir()
	script := agenttest.File(t, fmt.Sprintf("touch %[1]s/called; until [ -e %[1]s/go ]; do sleep 0.2; done; tr a-z A-Z", gate))
	run := "job run corpus/nas/ upper -- sh " + script

	var running sync.WaitGroup
	var runErr error
	running.Go(func() { runErr = home.TryFramedb(t.Context(), run, 0) })
	t.Cleanup(running.Wait)
	testkit.Eventually(t, func() error {
		_, err := os.Stat(filepath.Join(gate, "called"))
		return err
	})

	first.PowerOff()
	agenttest.WriteLine(t, filepath.Join(gate, "go"), "")
	awaitLinkOn(home, "n3")
	running.Wait()
	agenttest.Must(t, runErr)

	delete(files, "ignored.tmp")
	for name, text := range files {
		home.Framedb("object get corpus/results/upper/nas/"+name+" -", 0, strings.ToUpper(text))
	}

	origin.Write("later", "later")
	home.Framedb(run, 0, "upper 13 0 0")
	home.Framedb("object get corpus/results/upper/nas/later -", 0, "LATER")

	t.Log("a drain")
	d.StartReady()
	home.Framedb("node drain n3", 0)
	awaitLinkOn(home, "n2")

	t.Log("the node returns without the mount")
	home.Framedb("node drain n3 --undo", 0)
	first.MustStop()
	first.Env = nil
	first.StartReady()
	awaitLinkOn(home, "n3")
}
