package jobs

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// script notes its process ID, and copies its object once the file "go" exists.
const script = `echo $$ >> "$0/pids"; while [ ! -e "$0/go" ]; do sleep 0.1; done; cat "$1"`

// worker is a process of job run, for the one object of corpus/docs/.
type worker struct {
	*exec.Cmd
	t      *testing.T
	folder string
	output agenttest.Log
}

func startBucket(t *testing.T, env ...string) *agenttest.Agent {
	t.Parallel()
	a := agenttest.Start(t, env...)
	a.Framedb("bucket create corpus", 0)
	a.Framedb("object put corpus/docs/a "+agenttest.File(t, strings.Repeat("large ", 40_000)), 0)
	return a
}

func startWorker(t *testing.T, a *agenttest.Agent) *worker {
	ctx, cancel := context.WithTimeout(t.Context(), 2*testkit.PollTimeout)
	w := &worker{t: t, folder: t.TempDir()}
	w.Cmd = a.Command(ctx, agenttest.Binary(), "job", "run", "corpus/docs/", "copy", "--", "sh", "-c", script, w.folder, "{}")
	w.Stdout, w.Stderr = &w.output, &w.output

	agenttest.Must(t, w.Start())
	t.Cleanup(func() {
		cancel()
		w.Wait()
	})
	return w
}

// awaitChild returns the process ID of the worker's nth command.
func (w *worker) awaitChild(n int) (pid int) {
	w.t.Helper()
	testkit.Eventually(w.t, func() (err error) {
		text, _ := os.ReadFile(filepath.Join(w.folder, "pids"))
		pids := strings.Fields(string(text))
		if len(pids) < n {
			return fmt.Errorf("got %d commands, want %d: %s", len(pids), n, w.output.All())
		}

		pid, err = strconv.Atoi(pids[n-1])
		return err
	})
	return pid
}

func awaitGone(t *testing.T, pid int) {
	t.Helper()
	testkit.Until(t, "the command has ended", testkit.Holds(func() bool {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		return err != nil || strings.Contains(string(stat), ") Z")
	}))
}

func TestJobRunBlamesOnlyItsDeath(t *testing.T) {
	a := startBucket(t)

	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGTERM} {
		w := startWorker(t, a)
		child := w.awaitChild(1)
		agenttest.Must(t, syscall.Kill(child, syscall.SIGTERM)) // as a service manager may do first
		awaitGone(t, child)
		agenttest.Must(t, w.Process.Signal(signal))

		if err := w.Wait(); err == nil || !strings.Contains(w.output.All(), "was interrupted") {
			t.Fatalf("%v: got %v and %q, want an interrupt", signal, err, w.output.All())
		}
	}
	a.AwaitOutput("job status corpus copy", 0, "docs/ 1 0 1 0 0 no workers")

	for range 3 {
		w := startWorker(t, a)
		child := w.awaitChild(1)
		agenttest.Must(t, w.Process.Kill())
		awaitGone(t, child)
		a.AwaitOutput("job status corpus copy -o json", 0, `"workers": 0`)
	}
	a.AwaitOutput("job status corpus copy", 0, "a worker died while it processed this object (3 of 3 times)")
}

func TestJobRunOutlastsItsAgent(t *testing.T) {
	a := startBucket(t)
	w := startWorker(t, a)
	first := w.awaitChild(1)

	agenttest.Must(t, agenttest.ContainsAll(a.Metrics(), `framedb_job_paused{bucket="corpus",job_name="copy"} 0`, "framedb_job_workers{", "framedb_job_objects{"))

	a.Kill()
	awaitGone(t, first)
	a.StartReady()

	w.awaitChild(2)
	agenttest.WriteLine(t, filepath.Join(w.folder, "go"), "")
	if err := w.Wait(); err != nil || !strings.Contains(w.output.All(), "the job is paused") {
		t.Fatalf("got %v and %q, want success after a pause", err, w.output.All())
	}
	a.Framedb("job results corpus copy", 0, `"object":"corpus/results/copy/docs/a","size":24000`)
	agenttest.Must(t, agenttest.ContainsAll(a.Metrics(), `framedb_job_attempts_total{bucket="corpus",job_name="copy",outcome="done"} 1`))
}

func TestJobResultsWarnOfSeveralFunctions(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=site")
	a := d.Agents[0]
	d.StartReady()

	a.AwaitOutput("bucket create corpus --node n1", 0, "ready")
	for _, name := range []string{"a", "b"} {
		a.Framedb("object put corpus/files/"+name+" "+agenttest.File(t, name), 0)
	}

	a.Framedb("job run corpus/files/ mixed --limit 1 -- cat", 0)
	a.Framedb("job run corpus/files/ mixed --keep-results -- wc", 0)
	wantOutput(a, "job results corpus mixed", "warning: the results come from several functions")
}
