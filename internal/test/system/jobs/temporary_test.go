package jobs

import (
	"context"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestJobsWarnOnceOfATemporaryAgent(t *testing.T) {
	t.Parallel()
	for name, warnings := range map[string]int{"temporary": 1, "with a data directory": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := agenttest.New(t)
			if warnings == 0 {
				a.StartReady()
			} else {
				a.Env = []string{"TMPDIR=" + a.Dir}
				a.StartReady("--data-dir", "", "--socket", a.Socket())
			}
			a.Framedb("bucket create corpus", 0)
			a.Framedb("object put corpus/docs/a "+agenttest.File(t, "text"), 0)

			for who, said := range map[string]string{"agent": a.Log.All(), "job run": runCommand(a), "Go": runGo(a), "Python": runPython(a)} {
				if got := strings.Count(said, "--data-dir"); got != warnings {
					t.Errorf("%s: got %d warnings, want %d:\n%s", who, got, warnings, said)
				}
			}
		})
	}
}

// runCommand returns what job run writes to stderr.
func runCommand(a *agenttest.Agent) string {
	var stderr strings.Builder
	cmd := a.Command(a.T.Context(), agenttest.Binary(), "job", "run", "corpus/docs/", "command", "-j", "3", "--", "cat")
	cmd.Stderr = &stderr

	const want = "JOB DONE LEFT FAILED STORED NOW command 1 0 0 1"
	if out, err := cmd.Output(); err != nil || strings.Join(strings.Fields(string(out)), " ") != want {
		a.T.Errorf("got %q and %v, want %q\n%s", out, err, want, &stderr)
	}
	return stderr.String()
}

func runGo(a *agenttest.Agent) (warnings string) {
	opts := client.JobOptions{Folder: "docs/", Workers: 3, Warn: func(text string) { warnings += text + "\n" }}
	_, err := a.Client().Job("corpus", "go").Run(a.T.Context(), opts, func(context.Context, *client.JobItem) (client.JobResult, error) {
		return client.JobResult{}, nil
	})
	agenttest.Must(a.T, err)
	return warnings
}

// runPython returns what a job writes to stderr, in a program that takes Python's warnings for errors.
func runPython(a *agenttest.Agent) string {
	var stderr strings.Builder
	cmd := a.Python(a.T.Context(), `print(framedb.job("corpus/docs/", "python").run(lambda item: 1, workers=3).done)`)
	cmd.Env, cmd.Stderr = append(cmd.Env, "PYTHONWARNINGS=error"), &stderr

	if out, err := cmd.Output(); err != nil || string(out) != "1\n" {
		a.T.Errorf("got %q and %v, want 1\n%s", out, err, &stderr)
	}
	return stderr.String()
}
