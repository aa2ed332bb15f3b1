package nodes

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// The faults are on n2 and n3, and n1 is asked. The only token is a reader's.
func TestStatusAndDoctorSeeAllNodes(t *testing.T) {
	t.Parallel()
	s := agenttest.NewDeployment(t, 3)
	n1, n2, n3 := s.Agents[0], s.Agents[1], s.Agents[2]
	password := agenttest.File(t, "one-for-all")
	shared, tokens := "FRAMEDB_PASSWORD_FILE="+password, "FRAMEDB_API_TOKENS_FILE="+agenttest.File(t, "monitor reader 0123456789abcdef")
	s.Env, n1.Env, n2.Env = []string{tokens}, []string{shared}, []string{shared}
	n1.ViaSocket = true
	n2.LimitDisk("32m")
	for _, p := range s.Agents {
		agenttest.Must(t, p.Start())
	}
	for _, p := range s.Agents {
		agenttest.Must(t, p.WaitReady())
	}
	both := func(words ...string) {
		t.Helper()
		n1.AwaitStatus(6, words...)
		waitForFinding(n1, n1.SocketAddr(), words...)
	}
	both("agents n1 and n3 have different Redis passwords", "password_file")
	n3.MustStop()
	n3.Env = []string{shared, "FRAMEDB_NODE_TAG=third"}
	n3.StartReady()
	testkit.Eventually(t, func() error {
		_, answer := n1.Call(http.MethodPost, "/v1/clusters", `{"name": "c", "node_tag": "third", "replicas": 1, "quorum": 1}`)
		return agenttest.ContainsAll(fmt.Sprint(answer), "already_exists")
	})
	if err := os.Chmod(password, 0o644); err != nil {
		t.Fatal(err)
	}
	n1.AwaitStatus(0, " ready ", "is open to all users of node n2", "chmod o-rw "+password, "nothing is degraded")

	n2.FillDisk()
	both("the disk of node n2 is full", "Free some space")

	// The very next status shows the failure; it does not wait for gossip.
	n2.Kill()
	n3.Kill()
	out, code := n1.RunStatus()
	if err := agenttest.ContainsAll(out, "DEGRADED", "agent n2", "agent n3"); err != nil || code != 0 || regexp.MustCompile(`third +(ready|alive)`).MatchString(out) {
		t.Errorf("exit code %d, %v:\n%s", code, err, out)
	}
}

func TestRemovedNodeDisappears(t *testing.T) {
	t.Parallel()
	s := agenttest.NewDeployment(t, 3)
	s.StartReady()
	s.Agents[2].MustStop()
	testkit.Eventually(t, func() error {
		s.Agents[0].Call(http.MethodDelete, "/v1/nodes/n3", "")
		out, _ := s.Agents[0].RunStatus()
		return agenttest.ContainsAll(out, "2 nodes (2 alive")
	})
}
