package nodes

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/agent/cli"
	"github.com/framedb/framedb/agent/cli/doctor"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// runDoctor runs `framedb doctor` against the agent at addr.
func runDoctor(t testing.TB, addr string, args ...string) (string, error) {
	t.Helper()
	root := cli.NewRoot("test")
	agent.AddCommands(root)
	var out bytes.Buffer
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(append([]string{"--addr", addr, "doctor"}, args...))
	err := root.ExecuteContext(t.Context())
	return out.String(), err
}

func TestDoctorChecksDevAgent(t *testing.T) {
	t.Parallel()
	p := agenttest.New(t)
	// As on Kubernetes, the socket is in the Redis socket directory, which does not exist yet.
	p.StartReady("--socket", filepath.Join(p.Dir, "sockets", "agent.sock"))
	out, err := runDoctor(t, "http://"+p.Addr(), "--json")
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	var findings []doctor.Finding
	if err := json.Unmarshal([]byte(out), &findings); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, f := range findings {
		if f.Verdict != doctor.OK || f.Check == doctor.CheckRights {
			t.Errorf("%+v", f)
		}
	}
	if out, err := runDoctor(t, "http://"+p.Addr()); err != nil || len(strings.Split(strings.TrimSpace(out), "\n")) != len(findings) {
		t.Errorf("not one line each: %v\n%s", err, out)
	}
	p.Kill()
	out, err = runDoctor(t, "http://"+p.Addr())
	if err == nil || !strings.HasPrefix(out, "wrong") {
		t.Errorf("the agent is gone: %v\n%s", err, out)
	}
}
