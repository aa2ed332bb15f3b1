package agenttest

import (
	"context"
	"fmt"
	"os/exec"
	"strings"

	"github.com/framedb/framedb/agent/cli"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/test/testkit"
)

// Execute runs a framedb command with the agent's socket, and returns its output and its exit code.
// It runs in the test's process, which is cheap enough for polling. The agent of a release gets that release's command.
func (a *Agent) Execute(ctx context.Context, args ...string) (string, int) {
	if a.isRelease() {
		cmd := a.Command(ctx, a.Binary, args...)
		out, _ := cmd.CombinedOutput()
		return string(out), cmd.ProcessState.ExitCode()
	}

	var out Log
	root := cli.NewRoot("test")
	root.SetIn(strings.NewReader(""))
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(append([]string{"--addr", a.SocketAddr()}, args...))

	code := cli.Execute(ctx, root)
	return out.All(), code
}

// TryFramedb executes a command line. It returns nil if that has the exit code and prints the
// words, in which one space stands for any white space.
func (a *Agent) TryFramedb(ctx context.Context, line string, code int, words ...string) error {
	out, got := a.Execute(ctx, strings.Fields(line)...)
	if err := ContainsAll(strings.Join(strings.Fields(out), " "), words...); err != nil || got != code {
		return fmt.Errorf("framedb %s: exit code %d, want %d; %v\n%s", line, got, code, err, out)
	}
	return nil
}

// Framedb is [Agent.TryFramedb] for a command that must pass at once.
func (a *Agent) Framedb(line string, code int, words ...string) {
	a.T.Helper()
	Must(a.T, a.TryFramedb(a.T.Context(), line, code, words...))
}

// AwaitOutput repeats [Agent.TryFramedb] until it passes.
func (a *Agent) AwaitOutput(line string, code int, words ...string) {
	a.T.Helper()
	testkit.Eventually(a.T, func() error { return a.TryFramedb(a.T.Context(), line, code, words...) })
}

// RunStatus executes `framedb status` with further arguments.
func (a *Agent) RunStatus(args ...string) (string, int) {
	return a.Execute(a.T.Context(), append([]string{"status"}, args...)...)
}

// AwaitStatus waits until `framedb status --check` has the exit code and prints all words as given.
func (a *Agent) AwaitStatus(want int, words ...string) {
	a.T.Helper()
	testkit.Eventually(a.T, func() error {
		out, code := a.RunStatus("--check")
		if code != want {
			return fmt.Errorf("exit code %d, want %d:\n%s", code, want, out)
		}
		return ContainsAll(out, words...)
	})
}

// Command prepares a process that uses the agent's socket, such as [Binary] or a release.
func (a *Agent) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(Environ(), client.EnvAddr+"="+a.SocketAddr())
	return cmd
}

// Python prepares a script that uses the agent through the Python package of this repository.
// The script has the variables args and db, and the modules json, pathlib and sys.
func (a *Agent) Python(ctx context.Context, script string, args ...string) *exec.Cmd {
	const start = "import framedb, json, pathlib, sys\nargs, db = sys.argv[1:], framedb.connect(retry_for=120)\n"
	cmd := a.Command(ctx, "python3", append([]string{"-B", "-c", start + script}, args...)...)
	cmd.Env = append(cmd.Env, "PYTHONPATH="+RepoPath(a.T, "client/python/src"))
	return cmd
}

// Output runs a process, and returns its standard output. An error has its standard error.
func Output(cmd *exec.Cmd) ([]byte, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr

	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, &stderr)
	}
	return out, err
}

// Follow runs the remedy that a text prints, which must succeed. It returns its output.
// start and fill are those of [testkit.RemedyArgs].
func (a *Agent) Follow(text, start string, fill ...string) string {
	a.T.Helper()
	args := testkit.RemedyArgs(a.T, text, start, fill...)

	out, code := a.Execute(a.T.Context(), args...)
	if code != 0 {
		a.T.Fatalf("the remedy %q: got exit code %d, want 0:\n%s", args, code, out)
	}
	return out
}

// FollowOutput waits until a command line has the exit code and prints a remedy, and then runs that.
func (a *Agent) FollowOutput(line string, code int, start string, fill ...string) string {
	a.T.Helper()
	var out string
	testkit.Eventually(a.T, func() error {
		var got int
		if out, got = a.Execute(a.T.Context(), strings.Fields(line)...); got != code {
			return fmt.Errorf("framedb %s: exit code %d, want %d\n%s", line, got, code, out)
		}
		return ContainsAll(out, start)
	})
	return a.Follow(out, start, fill...)
}
