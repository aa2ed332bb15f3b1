package pagetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

func TestPageOfAPersonalAgentBeginsWithItsJobs(t *testing.T) {
	t.Parallel()
	home := proctest.TempDir(t)
	framedb := func(line string, want int) string {
		t.Helper()
		cmd := exec.Command(agenttest.Binary(), strings.Fields(line)...)
		cmd.Dir, cmd.Env = home, append(agenttest.Environ(), "HOME="+home, "XDG_DATA_HOME="+home)

		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != want {
			t.Fatalf("framedb %s: got %v, want the exit code %d\n%s", line, err, want, out)
		}
		return strings.TrimSpace(string(out))
	}
	t.Cleanup(func() { framedb("agent stop", 0) })

	for _, name := range []string{"notes/a.txt", "notes/b.txt", "notes/c.md", "archive<b>/tickets[1].csv"} {
		agenttest.Must(t, os.MkdirAll(filepath.Join(home, filepath.Dir(name)), 0o700))
		agenttest.Must(t, os.WriteFile(filepath.Join(home, name), []byte(name), 0o600))
	}

	b := open(t, wideWidth, wideHeight)
	b.visit(framedb("open --no-browser", 0))
	b.waitForText("h2", "There are no jobs yet")
	b.screenshot("personal-empty")

	framedb("job run ./archive<b>/tickets[1].csv lines -- wc -l", 0)
	framedb("job run ./notes texts -- grep txt", 1)
	framedb("job run ./notes words --after texts --limit 1 -- wc -w", 0)

	b.click("Refresh")
	b.waitForText("p", "3 jobs, 1 with failures")
	b.waitForText(".place small", "tickets[1].csv")
	b.waitUntil("failures come first", `visible('.place h2').map((x) => said(x).split('/').at(-1)).join() === 'notes,archive<b>'`)
	b.screenshot("personal-jobs")

	b.click("texts")
	b.waitUntil("the failure is named", `visible('.failure')[0]?.textContent.includes('c.md')`)
	b.screenshot("personal-job")

	b.click("Overview")
	b.waitForText("h2", "Buckets")
	b.waitForText("footer code", "framedb --addr personal status")
	b.waitUntil("no node can be drained", `!document.querySelector('main').textContent.includes('Drain')`)
	b.screenshot("personal-overview")
}
