package nodes

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// setLabel changes n1's label through the given agent.
func setLabel(a *agenttest.Deployment, through int, label string) {
	a.T.Helper()
	testkit.Eventually(a.T, func() error {
		if status, answer := a.Agents[through].Call(http.MethodPut, "/v1/nodes/n1/label", fmt.Sprintf(`{"label": %q}`, label)); status != 200 {
			return fmt.Errorf("%d %v", status, answer)
		}
		return nil
	})
}

// awaitLabel waits until the given agents report that n1 has the label.
func awaitLabel(a *agenttest.Deployment, label string, indexes ...int) {
	a.T.Helper()
	for _, i := range indexes {
		testkit.Eventually(a.T, func() error {
			_, answer := a.Agents[i].Call(http.MethodGet, "/v1/status", "")
			if members := fmt.Sprint(answer["members"]); !strings.Contains(members, label) {
				return fmt.Errorf("n%d does not know the label %s: %s", i+1, label, members)
			}
			return nil
		})
	}
}

// TestDeploymentRecoversFromAddressChangeAndMajorityLoss covers two recovery scenarios: all agents restart at new
// addresses, and then two of three lose their disks.
func TestDeploymentRecoversFromAddressChangeAndMajorityLoss(t *testing.T) {
	t.Parallel()
	s := agenttest.NewDeployment(t, 3)
	s.StartReady()
	setLabel(s, 1, "first")
	for _, p := range s.Agents {
		p.Kill()
		p.Host = proctest.Loopback()
	}
	s.StartReady()
	awaitLabel(s, "first", 0, 1, 2)
	setLabel(s, 2, "moved")
	awaitLabel(s, "moved", 0)

	for _, p := range s.Agents[1:] {
		p.LoseDisk()
	}
	n1 := s.Agents[0]
	testkit.Eventually(t, func() error { // use the same label, because a failed request may still enter n1's log
		status, answer := n1.Call(http.MethodPut, "/v1/nodes/n1/label", `{"label": "moved"}`)
		if status != 503 || answer["code"] != string(wire.CodeNoLeader) {
			return fmt.Errorf("one of three says %d %v", status, answer)
		}
		if _, answer := n1.Call(http.MethodGet, "/v1/status", ""); !strings.Contains(fmt.Sprint(answer["degraded"]), "no leader") {
			return fmt.Errorf("the status is well: %v", answer["degraded"])
		}
		return nil
	})
	n1.MustStop()
	if reported, err := recoverIn(t, n1.Dir, "--voter", "n1="+n1.Raft(), "--lost"); err != nil {
		t.Fatalf("%v\n%s", err, reported)
	}
	n1.StartReady()
	awaitLabel(s, "moved", 0)
	s.StartReady()
	awaitLabel(s, "moved", 1, 2)
	setLabel(s, 2, "again")
	awaitLabel(s, "again", 0, 1)
}
