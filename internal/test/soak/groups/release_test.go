package groups

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// TestClientsOfTheReleaseWorkBesideTodays uses the command and the Python package of the latest release.
func TestClientsOfTheReleaseWorkBesideTodays(t *testing.T) {
	testkit.Gate(t)
	t.Parallel()
	tree, release := agenttest.Release(t)
	d := newDeployment(t)

	t.Run("WritersAndConsumers", func(t *testing.T) { checkClients(t, d, tree, release) })
	t.Run("DataThroughOldProgram", func(t *testing.T) { checkDataThroughOldProgram(t, d, tree) })
}

// program is a client of some version: the framedb command, which uses the Go client, or Python.
type program struct {
	name     string
	binary   string // for the command
	packages string // for Python: the directory of the package
}

const (
	pythonWriter   = `import framedb, sys; framedb.connect().put(sys.argv[1], {"4x4": open(sys.argv[2], "rb").read()})`
	pythonConsumer = `import framedb, sys
with framedb.consume(sys.argv[1], group=sys.argv[2], keep_last=100, auto_ack=False) as frames:
    for _, frame in zip(range(int(sys.argv[3])), frames):
        sys.stdout.buffer.write(frame.data)
        frame.ack()`
)

func (p program) python(d *deployment, script string, args ...string) *exec.Cmd {
	cmd := d.command(d.nodes[0], "python3", append([]string{"-B", "-c", script}, args...)...)
	cmd.Env = append(cmd.Env, "PYTHONPATH="+p.packages)
	return cmd
}

func (p program) writer(d *deployment, source, file string) *exec.Cmd {
	if p.binary == "" {
		return p.python(d, pythonWriter, source, file)
	}
	return d.command(d.nodes[0], p.binary, "frame", "put", source, file, "--size", small)
}

func (p program) consumer(d *deployment, source, group string, count int) *exec.Cmd {
	if p.binary == "" {
		return p.python(d, pythonConsumer, source, group, fmt.Sprint(count))
	}
	return d.command(d.nodes[0], p.binary, "consume", source, "--group", group, "--keep-last", "100", "--count", fmt.Sprint(count))
}

// checkClients lets old and new clients in both languages consume what each of them writes.
func checkClients(t *testing.T, shared *deployment, tree, release string) {
	s := newScenario(t, shared, 1, "clients-")
	programs := []program{
		{name: "old-go", binary: release},
		{name: "new-go", binary: agenttest.Binary()},
		{name: "old-python", packages: filepath.Join(tree, "client/python/src")},
		{name: "new-python", packages: "../../../../client/python/src"},
	}
	source := s.sources[0]
	s.mapTo(source, single)
	s.catchUp()
	var consumers []*exec.Cmd
	for _, p := range programs {
		cmd := p.consumer(s.deployment, string(source.id), s.prefix+p.name, len(programs))
		cmd.Stdout, cmd.Stderr = new(strings.Builder), new(strings.Builder)
		s.must(cmd.Start())
		consumers = append(consumers, cmd)
	}
	testkit.Until(t, "the consumers have joined", func() error {
		list, err := s.api().Groups(t.Context(), single)
		joined := slices.DeleteFunc(list.Groups, func(g wire.Group) bool {
			return !strings.HasPrefix(string(g.Name), s.prefix) || len(g.Sources) == 0
		})
		if err == nil && len(joined) < len(programs) {
			err = fmt.Errorf("the groups are %+v", joined)
		}
		return err
	})
	want := ""
	for _, p := range programs {
		file, data := filepath.Join(t.TempDir(), "frame"), "from "+p.name+"\n"
		s.must(os.WriteFile(file, []byte(data), 0o600))
		if out, err := p.writer(s.deployment, string(source.id), file).CombinedOutput(); err != nil {
			t.Fatalf("the writer %s: %v: %s", p.name, err, out)
		}
		want += data
	}
	for i, cmd := range consumers {
		if err := cmd.Wait(); err != nil || fmt.Sprint(cmd.Stdout) != want {
			t.Errorf("the consumer %s got %q, want %q: %v: %s", programs[i].name, cmd.Stdout, want, err, cmd.Stderr)
		}
	}
}
