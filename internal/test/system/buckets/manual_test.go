package buckets

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestManualProgramWritesAndReadsByID(t *testing.T) {
	t.Parallel()
	path := agenttest.RepoPath(t, "client/examples/objects/main.go")
	example, err := os.ReadFile(path)
	agenttest.Must(t, err)
	if !strings.HasSuffix(string(example), programOf(t, "docs/store/quickstart.md")) {
		t.Errorf("got another program in %s, want that of the quickstart", path)
	}

	a := agenttest.Start(t)
	a.Framedb("bucket create archive --wait 2m", 0)
	checkProgram(t, a, path, "hello\n")
}

func TestManualProgramUsesObjectsAsFiles(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "main.go")
	agenttest.WriteLine(t, path, programOf(t, "docs/store/go.md"))

	a := agenttest.Start(t)
	a.Framedb("bucket create archive --wait 2m", 0)
	checkProgram(t, a, path, "reports/daily.csv 19\ncamera,cars\ngate,7\n")
}

func TestManualProgramUsesTheFrameDBClass(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "main.go")
	agenttest.WriteLine(t, path, programOf(t, "docs/store/framedb-class.md"))

	a := agenttest.Start(t)
	a.Framedb("cluster create demo", 0)
	a.Framedb("source map camera-001 --cluster demo", 0)
	checkProgram(t, a, path, "pixels\nmissing: true\n")
}

// programOf returns the first Go code on a page of the manual.
func programOf(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(agenttest.RepoPath(t, page))
	agenttest.Must(t, err)

	_, rest, found := strings.Cut(string(text), "```go\n")
	if !found {
		t.Fatalf("got no Go code in %s, want a program", page)
	}
	source, _, _ := strings.Cut(rest, "```")
	return source
}

// checkProgram runs a Go file as a client of the agent, and compares its output.
func checkProgram(t *testing.T, a *agenttest.Agent, path, want string) {
	t.Helper()
	program := a.Command(t.Context(), "go", "run", path)
	program.Env = append(program.Env, "CGO_ENABLED=0") // as in the agent's build, whose packages are cached
	if got, err := agenttest.Output(program); string(got) != want || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
