package personal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// request returns the status and the body of a response.
func request(t *testing.T, via http.RoundTripper, method, url, token, body string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	agenttest.Must(t, err)
	req.Header.Set("Content-Type", "application/json")
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}

	res, err := via.RoundTrip(req)
	agenttest.Must(t, err)
	defer res.Body.Close()

	text, err := io.ReadAll(res.Body)
	agenttest.Must(t, err)
	return fmt.Sprintf("%d %s", res.StatusCode, text)
}

func TestAgentIsOneForProgramsThatStartTogether(t *testing.T) {
	t.Parallel()
	u := newUser(t, strings.Repeat("a-long-home/", 12))
	u.write("docs/a.txt", "one")

	var programs sync.WaitGroup
	for i := range 4 {
		programs.Go(func() {
			if _, err := u.try(fmt.Sprintf("job run ./docs job%d -- cat", i), 0); err != nil {
				t.Error(err)
			}
		})
	}
	programs.Wait()

	log, err := os.ReadFile(u.home.Log())
	if starts := strings.Count(string(log), "msg=ready"); err != nil || starts != 1 {
		t.Errorf("got %d starts (%v), want 1", starts, err)
	}
	u.run("job list ./docs", 0, "job0", "job1", "job2", "job3")

	// What a killed agent leaves behind does not hinder the next.
	agenttest.Must(t, syscall.Kill(u.agent(), syscall.SIGKILL))
	u.run("job run ./docs job0 -- cat", 0, summary+"job0 1 0 0 0")
}

func TestAgentKeepsNothingOfItsStarter(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	inherited, err := os.Create(u.path("inherited"))
	agenttest.Must(t, err)
	defer inherited.Close()

	start := u.command("agent start")
	start.Env = append(start.Env, "FRAMEDB_LISTEN=nonsense")
	start.ExtraFiles = []*os.File{inherited}
	out, err := agenttest.Output(start)
	if want := u.home.Socket() + "\n"; err != nil || string(out) != want {
		t.Fatalf("got %q (%v), want %q", out, err, want)
	}

	pid := u.agent()
	if session, err := unix.Getsid(pid); err != nil || session != pid {
		t.Errorf("the agent %d is in the session %d (%v), want one of its own", pid, session, err)
	}
	if slices.Contains(descriptorsOf(pid), inherited.Name()) {
		t.Error("the agent holds a descriptor of its starter")
	}
}

func descriptorsOf(pid int) (targets []string) {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, link := range links {
		target, _ := os.Readlink(link)
		targets = append(targets, target)
	}
	return targets
}

// portsOf returns the local addresses of a process's UDP sockets and TCP listeners, as the kernel prints them.
func portsOf(t *testing.T, pid int) (ports []string) {
	const address, state, inode, listening = 1, 3, 9, "0A"

	descriptors := descriptorsOf(pid)
	for _, table := range []string{"tcp", "tcp6", "udp", "udp6"} {
		text, err := os.ReadFile("/proc/net/" + table)
		if !errors.Is(err, os.ErrNotExist) { // a kernel may lack IPv6
			agenttest.Must(t, err)
		}

		for line := range strings.Lines(string(text)) {
			row := strings.Fields(line)
			isOpen := row[state] == listening || strings.HasPrefix(table, "udp")
			if isOpen && slices.Contains(descriptors, "socket:["+row[inode]+"]") {
				ports = append(ports, table+" "+row[address])
			}
		}
	}
	return ports
}

func TestAgentServesOnlyItsUser(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	agenttest.Must(t, os.MkdirAll(string(u.home), 0o755))
	u.write("browser", "#!/bin/sh\necho \"$@\" > \"$HOME/opened\"")
	u.env = append(u.env, "BROWSER="+u.path("browser"))

	page, token, _ := strings.Cut(u.run("open", 0, "http://127.0.0.1:", "/#token=", "paste this address"), "#token=")
	token, _, _ = strings.Cut(token, " ")
	if ports := portsOf(t, u.agent()); len(ports) != 1 || !strings.HasPrefix(ports[0], "tcp 0100007F:") {
		t.Errorf("got the ports %q, want only the page's, on loopback", ports)
	}
	for _, dir := range []string{string(u.home), u.home.SocketDir()} {
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 {
			t.Errorf("%s: got %v (%v), want the mode 0700", dir, info, err)
		}
	}

	if report, _ := u.try("doctor --addr personal", 0); !strings.Contains(report, "ok raft") || strings.Contains(report, "wrong ports") {
		t.Errorf("got %s, want a report that does not miss the ports of Raft and gossip", report)
	}

	tcp := &http.Transport{DisableKeepAlives: true}
	for _, route := range []string{"v1/buckets", "metrics"} {
		for given, want := range map[string]string{"": "401", token: "200"} {
			if got := request(t, tcp, "GET", page+route, given, ""); !strings.HasPrefix(got, want) {
				t.Errorf("%s with the token %q: got %.200s, want %s", route, given, got, want)
			}
		}
	}

	// The browser's command line has a file, and only that has the secret.
	testkit.Eventually(t, func() error {
		opened, _ := os.ReadFile(u.path("opened"))
		redirect, err := os.ReadFile(strings.TrimSpace(string(opened)))
		return errors.Join(err, agenttest.ContainsAll(string(redirect), page+"#token="+token))
	})

	u.run("agent stop", 0)
	if again := u.run("open --no-browser", 0); strings.Contains(again, token) {
		t.Errorf("got %s after a restart, want a new secret", again)
	}
}

func TestAgentIsReplacedOnlyByNewerProgram(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	u.run("agent start", 0)
	first, older := u.agent(), u.program

	// Now the copy counts as that of an earlier release.
	program, err := os.ReadFile(u.program)
	agenttest.Must(t, err)
	agenttest.Must(t, proctest.WriteFile(u.path("newer"), program, 0o700))
	agenttest.Must(t, os.WriteFile(u.home.Program()+".json", []byte(`{"level":1,"version":"v0.1.0"}`), 0o600))

	u.program = u.path("newer")
	testkit.Eventually(t, func() error {
		u.run("agent start", 0)
		if pids := u.agents(); len(pids) != 1 || pids[0] == first {
			return fmt.Errorf("got the agents %v, want another than %d", pids, first)
		}
		return nil
	})

	copied, err := os.Stat(u.home.Program())
	agenttest.Must(t, err)
	u.program = older
	u.run("agent stop", 0)
	u.run("agent start", 0)
	if now, err := os.Stat(u.home.Program()); err != nil || !os.SameFile(now, copied) {
		t.Errorf("the older program has replaced the copy (%v)", err)
	}
}

func TestAgentThatCannotStartSaysWhy(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	u.write("docs/a.txt", "one")

	u.write("data/framedb/node-name", "Not A Name")
	u.run("job run ./docs"+countWords, 5, "cannot start", `"Not A Name"`, "Its log is "+u.home.Log())

	unwritable := *u
	unwritable.env = append(slices.Clone(u.env), "XDG_DATA_HOME="+u.path("docs/a.txt"))
	unwritable.run("job run ./docs"+countWords, 5, "not a directory", "set XDG_DATA_HOME")

	agenttest.Must(t, os.RemoveAll(u.home.SocketDir()))
	agenttest.Must(t, os.Symlink(u.path("docs"), u.home.SocketDir()))
	u.run("agent start", 5, "is not a directory of your own")
}

func TestAgentNamesRedisUntilItIsInstalled(t *testing.T) {
	t.Parallel()
	u := newUser(t, "data")
	u.env = append(u.env, "FRAMEDB_ADDR=personal")
	camera := videotest.NewCamera(t, videotest.Spec{}, "")
	add := "camera add gate " + camera.URL() + " --wait 3m"

	u.install("ffmpeg")
	u.run(add, 5, "apt-get install redis-server")

	u.install("redis-server")
	u.run(add, 0)
	u.run("consume gate --count 1", 0)

	u.run("agent stop", 0)
	if left := proctest.Below(string(u.home), "redis-server"); len(left) > 0 {
		t.Errorf("got the Redis processes %v after the agent's exit, want none", left)
	}
}

// TestGoClientStartsAgentAgain changes the environment, so it is not parallel.
func TestGoClientStartsAgentAgain(t *testing.T) {
	u := newUser(t, "data")
	u.write("docs/a.txt", "one")
	u.write("token", "a-token-of-another-deployment")
	t.Setenv("HOME", u.dir)
	t.Setenv("XDG_DATA_HOME", u.path("data"))
	t.Setenv("PATH", u.path(".bin"))
	t.Setenv(client.EnvTokenFile, u.path("token"))

	c, err := client.New(client.Config{Addrs: []string{client.PersonalAddr}, RetryFor: 2 * time.Minute})
	agenttest.Must(t, err)
	defer c.Close()
	if err := c.Ping(t.Context()); !errors.Is(err, wire.ErrUnavailable) || !strings.Contains(err.Error(), "not in PATH") {
		t.Fatalf("got %v, want an error that names the missing program", err)
	}

	agenttest.Must(t, os.Symlink(u.program, u.path(".bin/framedb")))
	dir, err := c.LinkDirectory(t.Context(), u.path("docs"))
	agenttest.Must(t, err)

	u.run("agent stop", 0)
	var keys []string
	_, err = c.JobOn(dir, "keys").Run(t.Context(), client.JobOptions{}, func(_ context.Context, item *client.JobItem) (client.JobResult, error) {
		keys = append(keys, string(item.Key))
		return client.JobResult{}, nil
	})
	if err != nil || !slices.Equal(keys, []string{"a.txt"}) {
		t.Errorf("got the keys %q (%v), want a.txt", keys, err)
	}
}
