package personal

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// onlyFile returns the one file in the agent's data that matches a pattern.
func (u *user) onlyFile(pattern string) string {
	u.t.Helper()
	files, _ := filepath.Glob(u.home.Join(pattern))
	if len(files) != 1 {
		u.t.Fatalf("got %q, want one file %s", files, pattern)
	}
	return files[0]
}

// rewrite replaces a file by a new one, because a program that is just exiting cannot be written.
func (u *user) rewrite(path string, change func([]byte) []byte) {
	u.t.Helper()
	content, err := os.ReadFile(path)
	agenttest.Must(u.t, err)
	agenttest.Must(u.t, os.Remove(path))
	agenttest.Must(u.t, proctest.WriteFile(path, change(content), 0o700))
}

func firstHalf(content []byte) []byte { return content[:len(content)/2] }

// flipIn flips a bit in the first copy of a text.
func flipIn(text string) func([]byte) []byte {
	return func(content []byte) []byte {
		content[bytes.Index(content, []byte(text))] ^= 1
		return content
	}
}

func TestRepairKeepsResultsAfterAnotherSQLiteAndAfterATruncation(t *testing.T) {
	t.Parallel()
	const copyText = "job run ./docs copy --content-type text/plain -- cat"

	u := newUser(t, "data")
	for i := range 50 {
		u.write(fmt.Sprintf("docs/IMG_20260704_%06d.txt", i), strings.Repeat(fmt.Sprintf("%04d", i), 200))
	}
	u.run(copyText, 0, summary+"copy 50 0 0 50")
	want := u.run("job results ./docs copy", 0)

	repair := func() string {
		var advice string
		testkit.Eventually(t, func() (err error) {
			advice, err = u.try("status --check --addr personal", 6, "framedb bucket repair")
			return err
		})

		command := strings.Join(testkit.RemedyArgs(t, advice, "framedb bucket repair"), " ")
		agenttest.Must(t, agenttest.ContainsAll(command, "--addr personal"))
		return u.run(command, 1)
	}

	agenttest.Must(t, syscall.Kill(u.agent(), syscall.SIGKILL))
	u.run("agent stop", 0)
	const query = "import sqlite3, sys; db = sqlite3.connect(sys.argv[1]); db.execute('SELECT 1 FROM data_table').fetchall(); db.close()"
	admin(t, "python3", "-c", query, u.onlyFile("bodies/*/sqlite/*.db"))

	if got := repair(); agenttest.ContainsAll(got, "without its checksums", "may lack objects") != nil || strings.Contains(got, "nothing is gone") {
		t.Errorf("got %q, want a doubt", got)
	}
	u.run(copyText, 0, summary+"copy 50 0 0 0")
	u.run("job results ./docs copy", 0, want)
	u.onlyFile("bodies/*/.set-aside-sqlite-*/*.db")

	// The end of the file then has only this object.
	u.write("last", strings.Repeat("l", 100_000))
	bucket, _, _ := strings.Cut(filepath.Base(u.onlyFile("bodies/docs-*")), ".")
	u.run("object put "+bucket+"/zzz ./last --addr personal", 0)
	u.run("agent stop", 0)
	u.rewrite(u.onlyFile("bodies/*/sqlite/*.db"), func(content []byte) []byte { return content[:len(content)-5*4096] })

	agenttest.Must(t, agenttest.ContainsAll(repair(), "gone: zzz"))
	u.run(copyText, 0, summary+"copy 50 0 0 0")
}

func TestDamagedLogIsSetAsideByThePrintedCommands(t *testing.T) {
	t.Parallel()
	u := newUser(t, "it's my data")
	u.install("mv")
	agenttest.Must(t, os.Symlink(u.program, u.path(".bin/framedb")))

	directories := []string{"./docs", "./notes"}
	for _, dir := range directories {
		u.write(dir+"/a.txt", "one")
		u.run("job run "+dir+countWords, 0, summary+"words 1 0 0 1")
	}

	for _, damage := range []func(segment string){
		func(segment string) { u.rewrite(segment, flipIn("docs-")) },
		func(segment string) { agenttest.Must(t, os.RemoveAll(filepath.Dir(segment))) },
	} {
		u.run("agent stop", 0)
		damage(u.onlyFile("raft/*/*1.*"))

		advice, _ := u.command("job run ./docs" + countWords).CombinedOutput()
		if !bytes.Contains(advice, []byte("is damaged")) || bytes.Contains(advice, []byte("voters")) {
			t.Fatalf("got %q, want advice for a personal agent", advice)
		}

		for line := range strings.Lines(string(advice)) {
			if strings.HasPrefix(line, "  mv ") || strings.HasSuffix(line, " --addr personal\n") {
				cmd := exec.Command("sh", "-c", line)
				cmd.Env = u.env
				_, err := agenttest.Output(cmd)
				agenttest.Must(t, err)
			}
		}

		for _, dir := range directories {
			u.run("job run "+dir+countWords, 0, summary+"words 1 0 0 0")
		}
	}
}

// It changes the environment, so it is not parallel.
func TestDamagedProgramIsReplaced(t *testing.T) {
	u := newUser(t, "data")
	t.Setenv("XDG_DATA_HOME", u.path("data"))
	t.Setenv("PATH", u.path(".bin"))
	u.run("agent start", 0)

	// Go's client runs the copy, and this one has no other program.
	u.run("agent stop", 0)
	u.rewrite(u.home.Program(), firstHalf)
	if err := u.home.Start(t.Context(), ""); err == nil || !strings.Contains(err.Error(), "copies it again") {
		t.Errorf("got %v, want the remedy for a damaged copy", err)
	}
	u.run("agent start", 0)

	original, err := os.ReadFile(u.program)
	agenttest.Must(t, err)
	agenttest.Must(t, os.Symlink(u.program, u.path(".bin/framedb")))

	for name, damage := range map[string]func(){
		"truncated":      func() { u.rewrite(u.home.Program(), firstHalf) },
		"empty":          func() { u.rewrite(u.home.Program(), func([]byte) []byte { return nil }) },
		"still running":  func() { u.rewrite(u.home.Program(), flipIn("Stop your personal agent")) },
		"not executable": func() { agenttest.Must(t, os.Chmod(u.home.Program(), 0o600)) },
	} {
		u.run("agent stop", 0)
		damage()

		err := u.home.Start(t.Context(), "")
		if copied, _ := os.ReadFile(u.home.Program()); err != nil || !bytes.Equal(copied, original) {
			t.Fatalf("%s: got %v and a copy of %d bytes, want a new copy", name, err, len(copied))
		}
	}
}
