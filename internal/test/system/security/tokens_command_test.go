package security

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func output(t *testing.T, a *agenttest.Agent, line string) string {
	t.Helper()
	out, code := a.Execute(t.Context(), strings.Fields(line)...)
	if code != 0 {
		t.Fatalf("framedb %s: got the exit code %d, want 0:\n%s", line, code, out)
	}
	return strings.TrimSpace(out)
}

// statusWith returns the status of a request with a token.
func statusWith(a *agenttest.Agent, token string) int {
	res, _, _ := a.Request(http.MethodGet, "/v1/session", http.Header{"Authorization": {"Bearer " + token}}, nil)
	if res == nil {
		return 0
	}
	return res.StatusCode
}

func TestCreatedTokenServesAllAgentsAndShowsNowhere(t *testing.T) {
	t.Parallel()
	audit := filepath.Join(t.TempDir(), "audit")

	// With a file of tokens, a dev agent is as closed as any other.
	d := agenttest.NewDeployment(t, 3, agenttest.DebugLog, "FRAMEDB_AUDIT_FILE="+audit, "FRAMEDB_NARROW_TOKENS_FILE="+agenttest.File(t, ""))
	for _, a := range d.Agents {
		a.ViaSocket = true
	}
	d.StartReady()
	first, last := d.Agents[0], d.Agents[2]
	first.Framedb("status --addr "+first.Addr(), 1, "framedb token create", "FRAMEDB_TOKEN_FILE")

	token := output(t, first, "token create ada --role admin")
	for _, a := range d.Agents {
		if got := statusWith(a, token); got != http.StatusOK {
			t.Errorf("%s: got %d at once after the creation, want 200", a.Name, got)
		}
	}

	const restored = "a-value/from+a-backup=="
	first.Framedb("token create bob --role reader --instances= ", 2, "--instances is empty")
	shown := output(t, first, "token create bob --role reader --instances corpus,models --from-file "+agenttest.File(t, restored))
	asAda := " --addr http://ada:" + token + "@" + last.Addr()
	last.Framedb("token list"+asAda, 0, "ada admin", "bob reader corpus,models")
	for _, kind := range []string{"bucket", "cluster", "instance", "storage"} {
		last.Framedb(kind+" list --addr bob:"+restored+"@"+last.Addr(), 0)
	}

	// A login by token serves another agent, and one by the socket serves its own.
	for a, line := range map[*agenttest.Agent]string{first: "open --no-browser" + asAda, last: "open --no-browser"} {
		page := output(t, last, line)
		shown += page
		if _, login, _ := strings.Cut(page, "http://"+last.Addr()+"/#token="); statusWith(a, login) != http.StatusOK {
			t.Errorf("framedb %s: got %q, want an address that logs in at %s", line, page, a.Name)
		}
	}

	for _, line := range []string{"export", "status", "status -o json", "token list -o json"} {
		shown += output(t, first, line+asAda)
	}
	unreachable, _ := first.Execute(t.Context(), "status", "--addr", "http://ada:"+token+"@"+first.Host+":1")
	shown += unreachable

	// The token outlasts a restart, and its removal ends a stream at another agent.
	last.MustStop()
	last.StartReady()
	events, err := http.Get("http://ada:" + token + "@" + last.Addr() + "/v1/events")
	agenttest.Must(t, err)
	defer events.Body.Close()
	stream := bufio.NewReader(events.Body)
	if _, err := stream.Peek(1); err != nil || events.StatusCode != http.StatusOK {
		t.Fatalf("got %s and %v, want a stream", events.Status, err)
	}

	first.Framedb("token remove ada", 0, "removed the token ada")
	sent, _ := io.ReadAll(stream)
	for _, a := range d.Agents {
		testkit.Eventually(t, testkit.Holds(func() bool { return statusWith(a, token) == http.StatusUnauthorized }))
		shown += a.Log.All()
	}

	audited, err := os.ReadFile(audit)
	agenttest.Must(t, err)
	agenttest.Must(t, agenttest.ContainsAll(string(audited), `"path":"/v1/tokens"`, `"name":"bob"`))
	for _, secret := range []string{token, restored} {
		if strings.Contains(shown+string(sent)+string(audited), secret) {
			t.Errorf("the token %s was shown", secret)
		}
	}
}

func TestNarrowTokenOpensTheWebUI(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 1)
	d.StartReady()
	a := d.Agents[0]
	token := output(t, a, "token create trainer --role reader --instances corpus")
	_, port, _ := strings.Cut(a.Addr(), ":")

	// The address in use may be a tunnel, so the page has that address.
	for addr, want := range map[string]string{
		"trainer:" + token + "@" + a.Addr():                                 a.Addr(),
		"trainer:" + token + "@[::ffff:" + a.Host + "]:" + port:             "[::ffff:" + a.Host + "]:" + port,
		"unix://" + a.Dir + "/agent.sock,trainer:" + token + "@" + a.Addr(): a.Addr(),
	} {
		page := output(t, a, "open --no-browser --addr "+addr)
		if _, login, _ := strings.Cut(page, "http://"+want+"/#token="); statusWith(a, login) != http.StatusOK {
			t.Errorf("got %q, want an address that logs in at %s", page, want)
		}
	}
}

func TestAgentWithAFullDiskFollowsTheTokens(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 2)
	d.StartReady()
	first := d.Agents[0]
	full := d.Add("n3")
	full.LimitDisk("16m")
	full.StartReady()

	leaver := output(t, first, "token create leaver --role reader")
	awaitStatus := func(token string, want int) {
		t.Helper()
		testkit.Until(t, "the status "+http.StatusText(want), testkit.Holds(func() bool { return statusWith(full, token) == want }))
	}
	awaitStatus(leaver, http.StatusOK)

	// These tokens fill the space that the log has allocated in advance.
	filler := full.FillDisk()
	patterns := strings.Repeat(strings.Repeat("x", 29)+",", 2000) + "x"
	for i := range 20 {
		output(t, first, fmt.Sprintf("token create large-%d --role reader --instances %s", i, patterns))
	}

	newcomer := output(t, first, "token create newcomer --role reader")
	if got := statusWith(full, newcomer); got != http.StatusServiceUnavailable {
		t.Errorf("a new token: got %d, want 503", got)
	}
	first.Framedb("bucket list --addr newcomer:"+newcomer+"@"+full.Addr()+","+first.Addr(), 0)

	// The agent cannot tell a removed token from a new one, so it answers both alike.
	first.Framedb("token remove leaver", 0)
	awaitStatus(leaver, http.StatusServiceUnavailable)

	again := output(t, first, "token create leaver --role reader")
	agenttest.Must(t, os.Remove(filler))
	awaitStatus(again, http.StatusOK)
	awaitStatus(leaver, http.StatusUnauthorized)
}

func TestAnonymousRoleIsMentioned(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t, "FRAMEDB_ANONYMOUS_ROLE=reader")
	a.AwaitStatus(0, "anonymous_role is reader")
}
