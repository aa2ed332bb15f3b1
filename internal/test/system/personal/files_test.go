package personal

import (
	"os"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestCommandsTakeAFileOrAPattern(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	for _, name := range []string{"a[1].txt", "a1.txt", "b.md", "x/c.txt"} {
		u.write("d[1]/"+name, "one")
	}

	u.run("job run ./d[1]/a[1].txt"+countWords, 0, "words 1 0 0 1")
	u.run("agent stop", 0)
	u.run("job run ./d[1]/**/*.txt"+countWords, 0, "words 3 0 0 2")
	u.run("job run ./d[1]/a[1].txt next --after words -- cat", 0, "next 1 0 0 1")
	u.run("job status ./d[1]/a[1].txt words", 0, u.path("d[1]/a[1].txt")+" 1 1 0 0")

	// So soon after the restart, stderr may say that the bucket's database is being opened.
	table, err := u.command("job list ./d[1]/b.md").Output()
	agenttest.Must(t, err)

	bucket := strings.Fields(string(table))[9]
	if got := u.run("object list --addr personal "+bucket+"/d/", 0, "a1.txt"); strings.Contains(got, "b.md") {
		t.Errorf("got %s, want no file that no job has asked for", got)
	}

	u.run("job results ./d[1] words -o csv", 4, "unfinished, so the results lack objects (1)")
	u.run("job run ./d[1]/*.jpg"+countWords, 3, `matches "*.jpg"`)
	u.run("job run ./d[1]/[a"+countWords, 2, "is not a pattern")
	u.run("backup create ./d[1]/b.md --target ./backups", 2, "is not a directory")
	u.run("job redo ./d[1]/*.txt words --all", 0, "2 results")
	u.run("job run ./d[1]"+countWords, 0, "words 4 0 0 3")
	u.run("job remove ./d[1]/b.md words --yes", 0, "removed from ./d[1]/b.md, with 1 result")

	agenttest.Must(t, os.RemoveAll(u.path("d[1]")))
	u.run("job results ./d[1] words --partial", 0, `"x/c.txt"`, "the scan has failed")
}

func TestResultsRefuseAnOutputAmongTheInputs(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	u.write("d/a.txt", "one")
	u.run("job run ./d words --exclude *.jsonl -- wc -w", 0, "words 1 0 0 1")

	for name, want := range map[string]int{"d/out.jsonl": 0, "d/out.csv": 4} {
		out, err := os.Create(u.path(name))
		agenttest.Must(t, err)
		defer out.Close()

		cmd := u.command("job results ./d words --partial")
		cmd.Stdout = out
		if err := cmd.Run(); cmd.ProcessState.ExitCode() != want {
			t.Errorf("%s: got %v, want the exit code %d", name, err, want)
		}
	}
}
