package buckets

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
)

func TestRetiringAServerKeepsItsLinkAndItsRunningJob(t *testing.T) {
	t.Parallel()
	origin := linktest.NewOrigin(t)
	origin.Write("a", "one")
	origin.Write("b", "three")

	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=site", "FRAMEDB_ORIGINS="+origin.Path)
	retired, next := d.Agents[0], d.Add("n2", "FRAMEDB_BODIES_DIR="+t.TempDir())
	d.StartReady()
	retired.AwaitOutput("bucket create corpus --size 1Gi --node n1", 0)
	retired.Framedb("bucket link corpus/in/ "+origin.Path, 0)
	agenttest.Must(t, d.CatchUp())

	// The function holds its object until the old agent has stopped.
	s := &site{t: t, agent: next, work: t.TempDir(), identity: strings.TrimPrefix(filepath.Ext(folderOfCorpus(retired)), ".")}
	job := next.Command(t.Context(), next.Binary, "job", "run", "corpus/in/", "sizes", "--content-type", "application/json",
		"--", "sh", "-c", `touch started; until [ -e stopped ] || [ ! -e started ]; do sleep 0.2; done; wc -c`)
	var output agenttest.Log
	job.Dir, job.Stdout, job.Stderr = s.work, &output, &output
	agenttest.Must(t, job.Start())
	testkit.Eventually(t, func() error {
		_, err := os.Stat(filepath.Join(s.work, "started"))
		return err
	})

	stop := fmt.Sprintf(`kill %d
		for try in $(seq 600); do
			grep -q '^State:.Z' /proc/%[1]d/status && framedb node list -o json | grep -q '"alive": *false' && touch stopped && break
			sleep 0.5
		done`, retired.PID())
	agenttest.Must(t, os.WriteFile(filepath.Join(s.work, "stop"), []byte(stop), 0o600))
	s.follow("A server to retire", "n1:"+shownBodies, retired.BodiesDir(), "ssh n1 systemctl stop framedb", ". ./stop")

	if err := job.Wait(); err != nil {
		t.Fatalf("got %v, want the job to go on:\n%s", err, output.All())
	}
	next.Framedb("job results corpus sizes", 0, `{"key":"in/a","value":3}`, `{"key":"in/b","value":5}`)
	next.AwaitStatus(0)
}
