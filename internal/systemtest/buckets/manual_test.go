package buckets

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/testkit/agenttest"
)

func TestManualProgramWritesAndReadsByID(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(agenttest.RepoPath(t, "docs/store/quickstart.md"))
	agenttest.Must(t, err)

	_, rest, _ := strings.Cut(string(page), "```go\n")
	source, _, _ := strings.Cut(rest, "```")
	path := filepath.Join(t.TempDir(), "main.go")
	agenttest.WriteLine(t, path, source)

	a := agenttest.Start(t)
	a.Framedb("bucket create archive --wait 2m", 0)

	program := a.Command(t.Context(), "go", "run", path)
	program.Env = append(program.Env, "CGO_ENABLED=0") // as in the agent's build, whose packages are cached
	if got, err := agenttest.Output(program); string(got) != "hello\n" || err != nil {
		t.Errorf("got %q, %v; want hello", got, err)
	}
}
