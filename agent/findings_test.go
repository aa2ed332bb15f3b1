package agent

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/agent/cli"
	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/client/wire"
)

// runStatus runs `framedb status` against the agent and returns its output and exit code.
func (p *proc) runStatus(args ...string) (string, int) {
	root := cli.NewRoot("test")
	var out bytes.Buffer
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(append([]string{"--addr", p.socketAddr(), "status"}, args...))
	code := cli.Execute(p.t.Context(), root)
	return out.String(), code
}

func (p *proc) socketAddr() string { return "unix://" + filepath.Join(p.dir, "agent.sock") }

// awaitStatus waits until `framedb status --check` has the exit code and prints all words.
func (p *proc) awaitStatus(want int, words ...string) {
	p.t.Helper()
	eventually(p.t, func() error {
		out, code := p.runStatus("--check")
		if code != want {
			return fmt.Errorf("exit code %d, want %d:\n%s", code, want, out)
		}
		return containsAll(out, words...)
	})
}

func containsAll(text string, words ...string) error {
	for _, word := range words {
		if !strings.Contains(text, word) {
			return fmt.Errorf("%q is missing in:\n%s", word, text)
		}
	}
	return nil
}

func secretFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(path, []byte(content+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// The faults are on n2 and n3, and n1 is asked. The only token is a reader's, so the
// agents have to use that one among themselves.
func TestStatusAndDoctorSeeAllNodes(t *testing.T) {
	t.Parallel()
	s := newThreeAgents(t)
	n1, n2, n3 := s.procs[0], s.procs[1], s.procs[2]
	password := secretFile(t, "one-for-all")
	shared, tokens := "FRAMEDB_PASSWORD_FILE="+password, "FRAMEDB_API_TOKENS_FILE="+secretFile(t, "monitor reader 0123456789abcdef")
	n1.process.Prefix, n2.process.Attr = []string{"env"}, isolated() // with within set, calls use the socket
	s.start(0, shared, tokens)
	s.start(1, shared, tokens, tmpfsEnv+"=32m")
	s.start(2, tokens)
	for _, p := range s.procs {
		p.awaitReady()
	}
	both := func(words ...string) {
		t.Helper()
		n1.awaitStatus(6, words...)
		n1.waitForFinding(n1.socketAddr(), words...)
	}
	both("agents n1 and n3 have different Redis passwords", "password_file")
	n3.term()
	s.start(2, shared, tokens, "FRAMEDB_NODE_TAG=third")
	n3.awaitReady()
	eventually(t, func() error {
		_, answer := n1.call(http.MethodPost, "/v1/clusters", `{"name": "c", "node_tag": "third", "replicas": 1, "quorum": 1}`)
		return containsAll(fmt.Sprint(answer), "already_exists")
	})
	if err := os.Chmod(password, 0o644); err != nil {
		t.Fatal(err)
	}
	n1.awaitStatus(0, " ready ", "is open to all users of node n2", "chmod o-rw "+password, "nothing is degraded")

	fillDisk(t, fmt.Sprintf("/proc/%d/root%s/filler", n2.process.PID(), n2.dir))
	both("the disk of node n2 is full", "Free some space")

	// The very next status shows the failure; it does not wait for gossip.
	n2.kill()
	n3.kill()
	out, code := n1.runStatus()
	if err := containsAll(out, "DEGRADED", "agent n2", "agent n3"); err != nil || code != 0 || regexp.MustCompile(`third +(ready|alive)`).MatchString(out) {
		t.Errorf("exit code %d, %v:\n%s", code, err, out)
	}
}

func TestUnprotectedAPIRaisesNotice(t *testing.T) {
	for listen, want := range map[string]int{"[::]:5000": 1, "192.0.2.1:5000": 1, "127.0.0.1:5000": 0, "[::1]:5000": 0} {
		got := (&agent{cfg: Config{Listen: listen}}).securityFindings()
		if len(got) != want || want > 0 && !got[0].Notice {
			t.Errorf("%s: %+v", listen, got)
		}
	}
}

func TestExpiringCertificatesAreReported(t *testing.T) {
	now := time.Now()
	for remaining, want := range map[time.Duration]wire.Grade{renewBefore: "", time.Hour: wire.GradeWarning, -time.Second: wire.GradeWrong} {
		var got wire.Grade
		for _, f := range certificateFindings("n1", now.Add(remaining), now) {
			got = f.Grade
		}
		if got != want {
			t.Errorf("%v left: %q, want %q", remaining, got, want)
		}
	}
}

func TestRemovedNodeDisappears(t *testing.T) {
	t.Parallel()
	s := newThreeAgents(t)
	s.startReady(0, 1, 2)
	s.procs[2].term()
	eventually(t, func() error {
		s.procs[0].call(http.MethodDelete, "/v1/nodes/n3", "")
		out, _ := s.procs[0].runStatus()
		return containsAll(out, "2 nodes (2 alive")
	})
}

func TestAgentReportsEffectivePasswordFile(t *testing.T) {
	configured, exported := secretFile(t, "one"), secretFile(t, "two")
	cfg, err := Load(Command().Flags(), []string{"FRAMEDB_CONFIG=" + secretFile(t, "password_file: "+configured), "FRAMEDB_PASSWORD_FILE=" + exported})
	if missing := containsAll(fmt.Sprint(config.ExtraOf(&cfg).Notes), "uses "+exported, "ignores "+configured); err != nil || missing != nil {
		t.Error(err, missing)
	}
}
