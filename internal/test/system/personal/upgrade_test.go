package personal

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// TestGoClientGetsPastAnOlderAgentByThePrintedCommand changes the environment, so it is not parallel.
func TestGoClientGetsPastAnOlderAgentByThePrintedCommand(t *testing.T) {
	u := newUserWithOlderAgent(t)
	t.Setenv("HOME", u.dir)
	t.Setenv("XDG_DATA_HOME", u.path("data"))
	t.Setenv("PATH", u.path(".bin"))

	c, err := client.New(client.Config{Addrs: []string{client.PersonalAddr}, RetryFor: 2 * time.Minute})
	agenttest.Must(t, err)
	defer c.Close()

	u.followRefusal(func() error {
		_, err := c.Clusters(t.Context())
		return err
	})
}

func TestPythonGetsPastAnOlderAgentByThePrintedCommand(t *testing.T) {
	u := newUserWithOlderAgent(t)
	t.Parallel()

	// python3 may be a script, which would not run with this user's PATH.
	python, err := exec.Command("python3", "-c", "import sys; print(sys.executable, end='')").Output()
	agenttest.Must(t, err)

	u.followRefusal(func() error {
		cmd := exec.CommandContext(t.Context(), string(python), "-B", "-c", "import framedb; framedb.connect('personal', retry_for=120).clusters()")
		cmd.Env = append(u.env, "PYTHONPATH="+agenttest.RepoPath(t, "client/python/src"))
		_, err := agenttest.Output(cmd)
		return err
	})
}

// newUserWithOlderAgent returns a user who has installed this version while the latest release's agent serves a program.
func newUserWithOlderAgent(t *testing.T) *user {
	_, release := agenttest.Release(t)
	u := newUser(t, "data")
	current := u.program

	u.program = release
	u.run("agent start", 0)
	u.program = current
	agenttest.Must(t, os.Symlink(current, u.path(".bin/framedb")))

	// An agent without a connection would give way by itself.
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", u.home.Socket())
	}
	watch, err := (&http.Client{Transport: &http.Transport{DialContext: dial}}).Get("http://agent/v1/events")
	agenttest.Must(t, err)
	t.Cleanup(func() { watch.Body.Close() })
	if watch.StatusCode != http.StatusOK {
		t.Fatalf("got %s for the watch, want 200", watch.Status)
	}
	return u
}

// followRefusal checks that a call is refused, and that it works after the command which the refusal names.
func (u *user) followRefusal(call func() error) {
	u.t.Helper()
	agenttest.Must(u.t, agenttest.ContainsAll(fmt.Sprint(call()), "the agent is older than this program", "`framedb agent stop`"))

	u.run("agent stop", 0)
	agenttest.Must(u.t, call())
}
