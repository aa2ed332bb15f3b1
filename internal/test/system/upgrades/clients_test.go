package upgrades

import (
	"bytes"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
)

func TestClientsOfTheLatestReleaseWorkWithTodaysAgent(t *testing.T) {
	t.Parallel()
	tree, command := agenttest.Release(t)
	program := buildWith(t, tree, "testdata/program.go")

	origin := linktest.NewOrigin(t)
	origin.Write("a", "linked")
	a := agenttest.Start(t, "FRAMEDB_ORIGINS="+origin.Path)
	s := &site{Deployment: a.Deployment(), first: a}

	s.run("cluster create memory --replicas 1")
	s.run("storage create rows")
	s.run("bucket create corpus")
	s.run("bucket link corpus/linked/ " + origin.Path)
	s.run("source map cam --groups")

	ids, data := []string{"memory", "rows", "corpus"}, testkit.Noise("today", 200_000)
	for _, id := range ids {
		s.run("object put " + id + "/today " + s.file(data))
	}

	want := func(got, want string) {
		t.Helper()
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	want(s.output(program, ids...), "memory go 200000 rows go 200000 corpus go 200000 pixels")
	want(s.python(tree, append([]string{"testdata/program.py"}, ids...)...), "memory python 200000 rows python 200000 corpus python 200000 pixels 6")
	want(s.output(command, "object", "get", "corpus/linked/a", "-"), "linked")
	want(s.output(command, "job", "run", "corpus/linked/", "copy", "--", "cat"), "copy 1 0 0 1")

	for _, id := range ids {
		for _, key := range []string{"go", "python"} {
			if got, _ := s.readObject(id, key); !bytes.Equal(got, data) {
				t.Errorf("%s/%s: got %d other bytes, want the %d that the release has copied", id, key, len(got), len(data))
			}
		}
	}
}

// buildWith builds a Go program with the packages of a source tree.
func buildWith(t *testing.T, tree, source string) (program string) {
	t.Helper()
	source, err := filepath.Abs(source)
	agenttest.Must(t, err)

	program = filepath.Join(t.TempDir(), "program")
	build := exec.CommandContext(t.Context(), "go", "build", "-C", tree, "-o", program, source)
	build.Env = append(build.Environ(), "CGO_ENABLED=0")
	_, err = agenttest.Output(build)
	agenttest.Must(t, err)
	return program
}
