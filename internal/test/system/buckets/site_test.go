package buckets

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// A site has the bucket corpus, with objects, a job's results and a backup, and an operator who
// follows docs/operations/disaster-recovery.md.
type site struct {
	t *testing.T
	// agent has the bucket, and takes the operator's commands.
	agent *agenttest.Agent
	// work is the operator's directory, and config the agents' configuration file.
	work, config string
	identity     string
	// env has further settings of the agents that server prepares.
	env []string
	// want is what contents has returned while the bucket was whole.
	want string
}

const (
	// The folder that the page shows.
	shownBodies   = "/data/bodies"
	shownIdentity = "5f2b9c1e7a40d683"

	countJob = "job run corpus/files/ sizes -- wc -c"
)

// newSite lets writer fill the bucket, and this version open it.
func newSite(t *testing.T, writer string, env ...string) *site {
	t.Helper()
	s3 := s3test.Start(t)
	s3.MakeBucket("backups")

	s := &site{t: t, work: t.TempDir(), env: env}
	s.config = agenttest.File(t, fmt.Sprintf(
		"backup_targets:\n- {name: s3, endpoint: '%s', bucket: backups, access_key_file: %s, secret_key_file: %s, insecure: true}\n",
		s3.Endpoint, s3.AccessKeyFile, s3.SecretKeyFile))

	s.agent = s.server(agenttest.NewDeployment(t, 1).Agents[0], t.TempDir())
	s.agent.Binary = writer
	s.agent.StartReady()
	s.fill()

	if writer != agenttest.Binary() {
		s.agent.MustStop()
		s.agent.Binary = agenttest.Binary()
		s.agent.StartReady()
	}

	folders, _ := filepath.Glob(filepath.Join(s.agent.BodiesDir(), "corpus.*"))
	s.identity = strings.TrimPrefix(filepath.Ext(folders[0]), ".")
	testkit.Eventually(t, func() error {
		_, err := os.Stat(filepath.Join(s.folder(), "bucket.json"))
		return err
	})

	s.agent.AwaitOutput("backup create corpus --name nightly", 0)
	s.shell("framedb export > framedb.yaml")
	s.want = s.contents()
	return s
}

// server gives an agent the site's configuration, and a data disk.
func (s *site) server(a *agenttest.Agent, dataDisk string) *agenttest.Agent {
	a.Env = []string{"FRAMEDB_CONFIG=" + s.config, "FRAMEDB_BODIES_DIR=" + dataDisk, "FRAMEDB_NODE_TAG=site"}
	a.Env = append(a.Env, s.env...)
	return a
}

func (s *site) fill() {
	files := filepath.Join(s.work, "files")
	agenttest.Must(s.t, os.Mkdir(files, 0o700))
	for name, size := range map[string]int{"empty": 0, "small": 100, "large": noiseSize, "larger": 3 * noiseSize} {
		agenttest.Must(s.t, os.WriteFile(filepath.Join(files, name), testkit.Noise(name, size), 0o600))
	}

	s.shell("framedb bucket create corpus --size 1Gi")
	s.shell("framedb object put corpus/files/ files --meta kind=noise")
	s.shell("framedb object put corpus/expiring files/large --ttl 24h")
	s.shell("framedb " + countJob)
}

func (s *site) folder() string { return filepath.Join(s.agent.BodiesDir(), "corpus."+s.identity) }

// shell runs a command of the operator, which must succeed, and returns its output.
func (s *site) shell(command string) string {
	s.t.Helper()
	out, err := s.try(command)
	if err != nil {
		s.t.Fatalf("$ %s\n%s%v", command, out, err)
	}
	return out
}

func (s *site) try(command string) (string, error) {
	cmd := s.agent.Command(s.t.Context(), "sh", "-ec", `framedb() { "$0" "$@"; }; `+command, s.agent.Binary)
	cmd.Dir = s.work

	out, err := cmd.CombinedOutput()
	return string(out), err
}

// contents returns the bytes of all objects as checksums, their attributes, and the job's results.
// It leaves out the fingerprint, which a released job gets at its next run, and the notes about
// a database that has just started.
func (s *site) contents() string {
	s.t.Helper()
	text := s.shell(`rm -rf got; framedb object get corpus/ got > /dev/null 2>&1
		if [ -f got/results/sizes.json ]; then sed -zE -i 's/,\s*"fingerprint":\s*"[^"]*"//' got/results/sizes.json; fi
		find got -type f | grep -v '/_job' | sort | xargs sha256sum
		framedb object stat corpus/expiring -o json 2> /dev/null | grep -o '"expires": *"[^"]*"'
		framedb object stat corpus/files/large -o json 2> /dev/null | grep kind`)

	if err := agenttest.ContainsAll(text, "got/files/larger", "got/files/small", "got/results/sizes/", "expires", "noise"); err != nil {
		s.t.Fatal(err)
	}
	return text
}

// wantWhole compares all objects, and makes sure that the job has nothing left to do.
func (s *site) wantWhole() {
	s.t.Helper()
	if got := s.contents(); got != s.want {
		s.t.Fatalf("got the objects\n%s\nwant\n%s", got, s.want)
	}

	s.shell("framedb job run corpus/files/ sizes -- wc -c")
	if got := s.contents(); got != s.want {
		s.t.Fatalf("got the objects\n%s\nafter the job, want\n%s", got, s.want)
	}
	s.agent.Framedb("bucket list", 0, "1Gi", "ready")
}

// follow runs the commands in a section of the page, and compares their output with what it shows.
// The pairs replace text in the commands.
func (s *site) follow(section string, pairs ...string) {
	s.t.Helper()
	page, err := os.ReadFile(agenttest.RepoPath(s.t, "docs/operations/disaster-recovery.md"))
	agenttest.Must(s.t, err)

	_, text, _ := strings.Cut(string(page), "\n## "+section+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	text = strings.NewReplacer(shownIdentity, s.identity).Replace(text)
	text = strings.NewReplacer(append(pairs, shownBodies, s.agent.BodiesDir())...).Replace(text)

	steps := regexp.MustCompile("(?m)^\\$ (.*)\n((?:[^$`].*\n)*)").FindAllStringSubmatch(text, -1)
	if len(steps) == 0 {
		s.t.Fatalf("the section %q has no command", section)
	}

	for _, step := range steps {
		command, shown := step[1], step[2]
		if command != "framedb status" {
			agenttest.Must(s.t, matchShown(command, s.shell(command), shown))
			continue
		}

		// A finding may lag behind.
		testkit.Eventually(s.t, func() error {
			out, _ := s.try(command)
			return matchShown(command, out, shown)
		})
	}
}

var varying = regexp.MustCompile(`[\d.]+ [KMG]?i?B\b`)

// matchShown ignores the width of spaces, sizes, and the lines that the page does not show.
func matchShown(command, out, shown string) error {
	plain := func(text string) string {
		return varying.ReplaceAllString(strings.Join(strings.Fields(text), " "), "SIZE")
	}

	for line := range strings.Lines(shown) {
		if line != "...\n" && !strings.Contains(plain(out), plain(line)) {
			return fmt.Errorf("$ %s\ngot:\n%s\nwant the line: %s", command, out, line)
		}
	}
	return nil
}

// eachWriter runs a story with a bucket of each version.
func eachWriter(t *testing.T, story func(s *site, isOlder bool)) {
	eachVersion(t, func(t *testing.T, writer string, isOlder bool) { story(newSite(t, writer), isOlder) })
}

// eachVersion runs a test with the command of this version, of the latest release, and of data formats 7 and 6.
// isOlder marks the last, whose buckets have their database outside their folder.
func eachVersion(t *testing.T, test func(t *testing.T, binary string, isOlder bool)) {
	t.Parallel()

	t.Run("current", func(t *testing.T) {
		t.Parallel()
		test(t, agenttest.Binary(), false)
	})
	eachRelease(t, func(t *testing.T, binary string) { test(t, binary, false) })
	t.Run("format6", func(t *testing.T) {
		t.Parallel()
		_, binary := agenttest.ReleaseOf(t, 6)
		test(t, binary, true)
	})
}

// eachRelease runs a test with the command of the latest release, and with those of data formats 11 and 7.
func eachRelease(t *testing.T, test func(t *testing.T, binary string)) {
	t.Run("released", func(t *testing.T) {
		t.Parallel()
		_, binary := agenttest.Release(t)
		test(t, binary)
	})
	t.Run("format11", func(t *testing.T) {
		t.Parallel()
		_, binary := agenttest.ReleaseOf(t, 11)
		test(t, binary)
	})
	t.Run("format7", func(t *testing.T) {
		t.Parallel()
		_, binary := agenttest.ReleaseOf(t, 7)
		test(t, binary)
	})
}
