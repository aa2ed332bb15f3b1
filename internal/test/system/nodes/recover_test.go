package nodes

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/local"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// recoverIn runs `framedb raft recover` on a data directory.
func recoverIn(t *testing.T, dir string, args ...string) (string, error) {
	t.Helper()
	var out strings.Builder
	cmd := local.Recover()
	cmd.SetOut(&out)
	cmd.SetArgs(append([]string{"--data-dir", dir}, args...))
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	err := cmd.Execute()
	return out.String(), err
}

func TestRecoverNeedsStoppedAgentAndKeepsState(t *testing.T) {
	t.Parallel()
	p := agenttest.New(t)
	p.StartReady("--node-name", "n1")
	if status, answer := p.Call(http.MethodPut, "/v1/nodes/n1/label", `{"label": "gpu"}`); status != 200 {
		t.Fatalf("%d %v", status, answer)
	}
	if _, err := recoverIn(t, p.Dir, "--voter", "n1=127.0.0.1:5001"); wire.CodeOf(err) != wire.CodeConflict {
		t.Errorf("while the agent runs: %v", err)
	}
	p.MustStop()
	for _, c := range []struct {
		args []string
		code wire.Code
		want string
	}{
		{nil, wire.CodeMissingField, "--voter"},
		{[]string{"--voter", "n1"}, wire.CodeInvalidArgument, "voter: "},
		{[]string{"--voter", "n1=host"}, wire.CodeInvalidArgument, "voter: "},
		{[]string{"--voter", "n1=h:1", "--reader", "UP=h:1"}, wire.CodeInvalidArgument, "reader: "},
		{[]string{"--voter", "n2=h:1"}, wire.CodeInvalidArgument, "n1"},
	} {
		if _, err := recoverIn(t, p.Dir, c.args...); wire.CodeOf(err) != c.code || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v: %v", c.args, err)
		}
	}
	reported, err := recoverIn(t, p.Dir, "--voter", "n1=127.0.0.1:5001")
	if err != nil || !strings.Contains(reported, "now:    n1 at 127.0.0.1:5001 votes") {
		t.Fatalf("%v\n%s", err, reported)
	}
	p.StartReady()
	testkit.Eventually(t, func() error {
		_, answer := p.Call(http.MethodGet, "/v1/status", "")
		if !strings.Contains(fmt.Sprint(answer["members"]), "gpu") {
			return fmt.Errorf("the label is gone: %v", answer["members"])
		}
		return nil
	})
	if _, err := recoverIn(t, t.TempDir(), "--voter", "n1=h:1"); wire.CodeOf(err) != wire.CodeNotFound {
		t.Errorf("an empty directory: %v", err)
	}
}
