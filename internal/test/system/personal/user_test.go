package personal

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/lib/personal"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// user has a new home directory, in which the commands run. Its PATH has neither Redis nor ffmpeg.
type user struct {
	t       *testing.T
	dir     string
	home    personal.Home
	program string
	env     []string
}

// newUser keeps the agent's data in a directory of this name, below the user's home.
func newUser(t *testing.T, data string) *user {
	dir, err := filepath.EvalSymlinks(proctest.TempDir(t))
	agenttest.Must(t, err)

	u := &user{t: t, dir: dir, home: personal.Home(filepath.Join(dir, data, "framedb")), program: agenttest.Binary()}
	u.env = append(agenttest.Environ(), "HOME="+dir, "XDG_DATA_HOME="+u.path(data), "PATH="+u.path(".bin"), "BROWSER=", "DISPLAY=", "WAYLAND_DISPLAY=")
	u.install("sh", "wc", "cat")

	t.Cleanup(func() {
		u.run("agent stop", 0)
		if log, _ := os.ReadFile(u.home.Log()); t.Failed() {
			t.Logf("the agent's log:\n%s", log)
		}
		os.RemoveAll(u.home.SocketDir())
	})
	return u
}

func (u *user) path(name string) string { return filepath.Join(u.dir, name) }

// install puts programs of this machine into the user's PATH.
func (u *user) install(programs ...string) {
	agenttest.Must(u.t, os.MkdirAll(u.path(".bin"), 0o700))
	for _, name := range programs {
		path, err := exec.LookPath(name)
		agenttest.Must(u.t, err)
		agenttest.Must(u.t, os.Symlink(path, u.path(".bin/"+name)))
	}
}

func (u *user) write(name, content string) {
	agenttest.Must(u.t, os.MkdirAll(filepath.Dir(u.path(name)), 0o700))
	agenttest.Must(u.t, proctest.WriteFile(u.path(name), []byte(content), 0o700))
}

func (u *user) command(line string) *exec.Cmd {
	cmd := exec.Command(u.program, strings.Fields(line)...)
	cmd.Dir, cmd.Env = u.dir, u.env
	return cmd
}

// try returns the output of a command line, in which one space stands for any white space.
func (u *user) try(line string, code int, words ...string) (string, error) {
	raw, err := u.command(line).CombinedOutput()
	out, got := strings.Join(strings.Fields(string(raw)), " "), 0
	if exit, hasRun := errors.AsType[*exec.ExitError](err); hasRun {
		got = exit.ExitCode()
	} else if err != nil {
		return out, err
	}

	if err := agenttest.ContainsAll(out, words...); err != nil || got != code {
		return out, fmt.Errorf("framedb %s: got the exit code %d, want %d; %v\n%s", line, got, code, err, raw)
	}
	return out, nil
}

func (u *user) run(line string, code int, words ...string) string {
	u.t.Helper()
	out, err := u.try(line, code, words...)
	agenttest.Must(u.t, err)
	return out
}

// agents returns the processes that run the home's copy as an agent.
func (u *user) agents() (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		if line, _ := os.ReadFile(file); strings.HasPrefix(string(line), u.home.Program()+"\x00agent\x00personal") {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			pids = append(pids, pid)
		}
	}
	return pids
}

func (u *user) agent() int {
	u.t.Helper()
	pids := u.agents()
	if len(pids) != 1 {
		u.t.Fatalf("got the agents %v, want one", pids)
	}
	return pids[0]
}
