package jobs

import (
	"context"
	"fmt"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestJobRunReturnsToItsOwnAgent(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 3, "FRAMEDB_NODE_TAG=site")
	d.StartReady()
	owner, own := d.Agents[0], d.Agents[2]
	owner.AwaitOutput("bucket create corpus --node n1", 0, "ready")
	agenttest.Must(t, d.CatchUp())

	ctx, cancel := context.WithCancel(t.Context())
	worker := own.Command(ctx, agenttest.Binary(), "job", "run", "corpus/docs/", "copy", "--follow", "--", "cat")
	agenttest.Must(t, worker.Start())
	defer worker.Wait()
	defer cancel()

	// process returns when the worker has finished one more object.
	count := 0
	process := func() {
		count++
		owner.AwaitOutput(fmt.Sprintf("object put corpus/docs/%d %s", count, agenttest.File(t, "a")), 0)
		owner.AwaitOutput("job status corpus copy -o json", 0, fmt.Sprintf(`"done": %d,`, count))
	}

	process()
	own.Kill()
	process()
	own.StartReady()

	testkit.Eventually(t, func() error {
		process()
		return agenttest.ContainsAll(own.Metrics(), `framedb_job_attempts_total{bucket="corpus",job_name="copy",outcome="done"}`)
	})
}
