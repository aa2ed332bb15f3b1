package upgrades

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// A site is a deployment that begins with a release. Its methods use the command of the version that runs.
type site struct {
	*agenttest.Deployment
	format int
	tree   string // the source of the release
	origin *linktest.Origin

	// first takes the commands, and has the node tags kept and other.
	first *agenttest.Agent
	// second has the bucket and the node tag rebooted. In a site of one agent, it is the first.
	second *agenttest.Agent
}

// newSite prepares the agents of a release, with a backup target and an origin for links.
func newSite(t *testing.T, format, agents int) *site {
	tree, binary := agenttest.ReleaseOf(t, format)
	s := &site{Deployment: agenttest.NewDeployment(t, agents), format: format, tree: tree, origin: linktest.NewOrigin(t)}
	s.first, s.second = s.Agents[0], s.Agents[min(1, agents-1)]
	for _, a := range s.Agents {
		a.Binary, a.ViaSocket = binary, true
	}

	s3 := s3test.Start(t)
	s3.MakeBucket("backups")
	s.Env = append(s.Env, agenttest.QuickSpill, "FRAMEDB_CONFIG="+agenttest.File(t, fmt.Sprintf(
		"backup_targets:\n- {name: s3, endpoint: '%s', bucket: backups, access_key_file: %s, secret_key_file: %s, insecure: true}\n",
		s3.Endpoint, s3.AccessKeyFile, s3.SecretKeyFile)))
	if format >= 7 {
		s.Env = append(s.Env, "FRAMEDB_ORIGINS="+s.origin.Path)
	}
	return s
}

func startServers(t *testing.T, format int) *site {
	s := newSite(t, format, 3)
	for i, tags := range []string{"kept,other", "rebooted", "spare"} {
		s.Agents[i].Env = []string{"FRAMEDB_NODE_TAG=" + tags}
	}

	s.StartReady()
	return s
}

func startWithoutMariaDB(t *testing.T, format int) *site {
	s := newSite(t, format, 1)
	s.first.Env = []string{"FRAMEDB_NODE_TAG=rebooted", agenttest.WithoutMariaDB}

	s.StartReady()
	return s
}

func (s *site) must(err error) {
	s.T.Helper()
	agenttest.Must(s.T, err)
}

// run executes a command line, which must succeed and print the words.
func (s *site) run(line string, words ...string) {
	s.T.Helper()
	ctx, cancel := context.WithTimeout(s.T.Context(), testkit.PollTimeout)
	defer cancel()
	s.must(s.first.TryFramedb(ctx, line, 0, words...))
}

// await repeats a command line until it succeeds and prints the words.
func (s *site) await(line string, words ...string) {
	s.T.Helper()
	s.first.AwaitOutput(line, 0, words...)
}

// change is like run, and waits until all agents know of the change.
func (s *site) change(line string) {
	s.T.Helper()
	s.run(line)
	s.must(s.CatchUp())
}

// output runs a program that uses the first agent, and returns the words that it prints.
func (s *site) output(program string, args ...string) string {
	s.T.Helper()
	ctx, cancel := context.WithTimeout(s.T.Context(), testkit.PollTimeout)
	defer cancel()

	out, err := s.first.Command(ctx, program, args...).CombinedOutput()
	if err != nil {
		s.T.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
	return strings.Join(strings.Fields(string(out)), " ")
}

// python is like output, for a script that uses the package of a source tree.
func (s *site) python(tree string, args ...string) string {
	s.T.Helper()
	return s.output("env", append([]string{"PYTHONPATH=" + filepath.Join(tree, "client/python/src"), "python3", "-B"}, args...)...)
}

// file returns the path of a new file with exactly these bytes.
func (s *site) file(data []byte) string {
	s.T.Helper()
	path := filepath.Join(s.T.TempDir(), "file")
	s.must(os.WriteFile(path, data, 0o600))
	return path
}

// awaitFormat waits until the agents have noted today's data format, which they do once Raft has recorded it.
func (s *site) awaitFormat(agents ...*agenttest.Agent) {
	s.T.Helper()
	want := strconv.Itoa(feature.DataFormat(feature.Latest))

	for _, a := range agents {
		testkit.Eventually(s.T, func() error {
			got, err := os.ReadFile(filepath.Join(a.Dir, "data-format"))
			if strings.TrimSpace(string(got)) != want {
				return fmt.Errorf("%s: got the data format %q and %v, want %s", a.Name, got, err, want)
			}
			return nil
		})
	}
}
