package nodes

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// waitForFinding waits until `framedb doctor` reports a problem that contains all the words.
func waitForFinding(p *agenttest.Agent, addr string, words ...string) {
	p.T.Helper()
	testkit.Eventually(p.T, func() error {
		out, err := runDoctor(p.T, addr)
		if err == nil {
			return errors.New("all is well: " + out)
		}
		for _, word := range words {
			if !strings.Contains(out, word) {
				return errors.New("no word of " + word + " in " + out)
			}
		}
		return nil
	})
}

// TestDuplicateNodeNameIsRejected: the second one never becomes ready, and both say why.
func TestDuplicateNodeNameIsRejected(t *testing.T) {
	t.Parallel()
	first, second := agenttest.New(t), agenttest.New(t)
	first.StartReady("--node-name", "worker")
	second.Env = []string{"FRAMEDB_SECRET_FILE=" + first.SecretFile()}
	agenttest.Must(t, second.Start("--node-name", "worker", "--join", first.Gossip()))
	testkit.Eventually(t, func() error { // /readyz is the only request that the first one gets before that
		if status, _ := first.Call(http.MethodGet, "/readyz", ""); status == http.StatusOK {
			return errors.New("the first one has not noticed the second")
		}
		return nil
	})
	for _, addr := range []string{"http://" + first.Addr(), "http://" + second.Addr()} {
		waitForFinding(first, addr, "two agents are named worker", first.Host, second.Host, "--node-name")
	}
	if status, answer := first.Call(http.MethodPut, "/v1/nodes/worker/label", `{"label": "gpu"}`); status != 200 {
		t.Errorf("the first one takes no changes: %d %v", status, answer)
	}
}

// TestRecoverRejectsReturningVoters: two of three are declared lost, and return with their old
// directories.
func TestRecoverRejectsReturningVoters(t *testing.T) {
	t.Parallel()
	s := agenttest.NewDeployment(t, 3)
	s.StartReady()
	setLabel(s, 1, "before")
	for _, p := range s.Agents {
		p.MustStop()
	}
	n1 := s.Agents[0]
	if reported, err := recoverIn(t, n1.Dir, "--voter", "n1="+n1.Raft(), "--lost"); err != nil {
		t.Fatalf("%v\n%s", err, reported)
	}
	n1.StartReady()
	agenttest.Must(t, s.Agents[1].Start())
	agenttest.Must(t, s.Agents[2].Start())
	lost := "http://" + s.Agents[1].Addr()
	waitForFinding(n1, lost, "declared lost", "empty")
	waitForFinding(n1, "http://"+n1.Addr(), "agent n2", "agent n3", "declared lost", "empty")
	if status, answer := s.Agents[1].Call(http.MethodPut, "/v1/nodes/n1/label", `{"label": "after"}`); status < 400 {
		t.Errorf("a lost agent acknowledged a change: %d %v", status, answer)
	}
	for _, p := range s.Agents[1:] {
		p.LoseDisk()
	}
	s.StartReady()
	awaitLabel(s, "before", 0, 1, 2)
}
