//go:build deploy

package deploytest

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/test/testkit"
)

var files = flag.String("files", "", "the folder in which run.sh has put checkout, release and framedb.deb")

// shell runs commands as a user types them.
type shell struct {
	t   *testing.T
	dir string
	env []string
	// prefix is put before each command, which it gets as one argument.
	prefix []string
}

// newShell returns a shell in a copy of a tree of run.sh: "checkout" or "release".
func newShell(t *testing.T, tree string, env ...string) *shell {
	t.Helper()
	if *files == "" {
		t.Fatal("-files is missing: run make test-deploy")
	}

	s := &shell{t: t, dir: t.TempDir(), env: env, prefix: []string{"bash", "-o", "pipefail", "-ec"}}
	s.run("cp -r " + filepath.Join(*files, tree) + "/. .")
	return s
}

func (s *shell) command(line string) *exec.Cmd {
	cmd := exec.Command(s.prefix[0], s.prefix[1:]...)
	cmd.Args = append(cmd.Args, line)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), s.env...)
	return cmd
}

// try returns the output of a command, and an error unless it succeeds and prints all words.
func (s *shell) try(line string, words ...string) (string, error) {
	out, err := s.command(line).CombinedOutput()
	if err != nil {
		return string(out), fmt.Errorf("%s: %w\n%s", line, err, out)
	}

	for _, word := range words {
		if !strings.Contains(string(out), word) {
			return string(out), fmt.Errorf("%s: got\n%s\nwant %q in it", line, out, word)
		}
	}
	return strings.TrimSpace(string(out)), nil
}

// run is like try, and ends the test at an error.
func (s *shell) run(line string, words ...string) string {
	s.t.Helper()
	began := time.Now()
	out, err := s.try(line, words...)
	if err != nil {
		s.t.Fatal(err)
	}

	s.t.Logf("%4.0f s  %s", time.Since(began).Seconds(), line)
	return out
}

// await repeats try until it passes.
func (s *shell) await(line string, words ...string) {
	s.t.Helper()
	began := time.Now()
	err := testkit.TryEvery(time.Second, 5*time.Minute, func() error {
		_, err := s.try(line, words...)
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}

	s.t.Logf("%4.0f s  until %s", time.Since(began).Seconds(), line)
}

// finally runs a command when the test ends. If the test has failed, it logs the command's output.
func (s *shell) finally(line string) {
	s.t.Cleanup(func() {
		out, err := s.try(line)
		if err != nil {
			s.t.Error(err)
		} else if s.t.Failed() {
			s.t.Logf("%s:\n%s", line, out)
		}
	})
}

var (
	codeBlock = regexp.MustCompile("(?m)^```sh\n((?:[^`\n].*\n)+)")
	namedFile = regexp.MustCompile("(?s)```\\w+\n# ([\\w.]+)\n(.*?)```")
)

// section returns the text below a heading of the tree's manual.
func (s *shell) section(page, heading string) string {
	s.t.Helper()
	text, err := os.ReadFile(filepath.Join(s.dir, "docs", page))
	if err != nil {
		s.t.Fatal(err)
	}

	_, section, _ := strings.Cut(string(text), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	return section
}

// blocks returns the blocks of commands below a heading of the tree's manual.
func (s *shell) blocks(page, heading string) []string {
	s.t.Helper()
	var blocks []string
	for _, block := range codeBlock.FindAllStringSubmatch(s.section(page, heading), -1) {
		blocks = append(blocks, block[1])
	}

	if len(blocks) == 0 {
		s.t.Fatalf("%s has no commands below the heading %q", page, heading)
	}
	return blocks
}

// follow runs the first block of commands below a heading of the tree's manual. edits are pairs of old and new text.
// Before that, it saves each fence there whose first line is a comment with the name of a file.
func (s *shell) follow(page, heading string, edits ...string) {
	s.t.Helper()
	edit := strings.NewReplacer(edits...).Replace
	for _, file := range namedFile.FindAllStringSubmatch(edit(s.section(page, heading)), -1) {
		if err := os.WriteFile(filepath.Join(s.dir, file[1]), []byte(file[2]), 0o644); err != nil {
			s.t.Fatal(err)
		}
	}

	for line := range strings.Lines(edit(s.blocks(page, heading)[0])) {
		s.run(strings.TrimSpace(line))
	}
}
