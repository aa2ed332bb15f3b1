package jobs

import "github.com/framedb/framedb/internal/testkit/agenttest"

// checkCallsAtFormat7 shows that an agent of data format 7, which has two objects, refuses only what needs the agent.
func checkCallsAtFormat7(old *agenttest.Agent) {
	current := agenttest.Binary()
	refusedOnce := agenttest.File(old.T, `mkdir "$0.refused" && exit 75; cat`)
	wantOutput(old, current, "job run corpus/docs/ trial --limit 1 -- sh "+refusedOnce, "trial 1 1 0 1")
	wantOutput(old, current, "job run corpus/docs/ trial --max-outage 1h -- cat", "too old")
	wantOutput(old, current, "job redo corpus trial --all", "too old")

	const script = `
import logging, framedb
logging.basicConfig()

class Refused(Exception):
    status_code = 429

errors = [Refused()] * 3
def function(item):
    if errors:
        raise errors.pop()

job = framedb.job("corpus/docs/", "python-trial", version="new")
print(job.run(function, limit=1))
print(len(list(framedb.job("corpus/docs/", "python-trial", version="other").results())), "read")
for call in (lambda: job.run(function, max_outage=60), lambda: job.redo(all=True)):
    try:
        call()
    except framedb.ConflictError as e:
        print(e)
`
	out, _ := old.Python(old.T.Context(), script).CombinedOutput()
	agenttest.Must(old.T, agenttest.ContainsAll(string(out), "JobCounts(done=1, left=1, failed=0, stored=1)", "1 read",
		"not the results of other", "too old for the option max_outage", "too old for the option redo"))
}
