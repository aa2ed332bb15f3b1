package personal

import (
	"os"
	"regexp"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// follow runs the command of a message that matches a pattern. It runs none that would ask another agent.
func (u *user) follow(message, pattern, more string, words ...string) string {
	u.t.Helper()
	found := regexp.MustCompile(`framedb --addr personal (` + pattern + `)`).FindStringSubmatch(message)
	if found == nil {
		u.t.Fatalf("got %s, want the command %s for the personal agent", message, pattern)
	}
	return u.run(found[1]+more+" --addr personal", 0, words...) // the test binary takes a first flag for its own
}

func TestPrintedCommandsReachTheAgent(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	u.write("docs/a.txt", "one")
	u.run("job run ./docs"+countWords, 0)
	u.run("job run ./docs --version 2"+countWords, 0)

	u.follow(u.run("job status ./docs typo", 3), "job list", "", "words")
	u.follow(u.run("job run ./docs"+countWords, 4), `job retry \S+ words --version 1`, "", "has the version 1")

	agenttest.Must(t, os.RemoveAll(u.path("docs")))
	u.run("job results ./docs words --partial", 0, "the scan has failed")
	status := u.run("status --check --addr personal", 0, "nothing is degraded")

	removal := u.follow(status, `bucket remove [-\w]+`, " --yes --keep-data")
	u.follow(removal, `bucket adopt \S+`, "")
}
