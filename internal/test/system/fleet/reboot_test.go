package fleet

import (
	"net/http"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestSecondPlannedRebootRaisesNoAlarm(t *testing.T) {
	testkit.Gate(t)
	t.Parallel()
	p := agenttest.Start(t, "FRAMEDB_NODE_TAG=site", "FRAMEDB_NODE_NAME=n1")
	p.Framedb("cluster create c --node-tag site --replicas 1", 0)
	p.Framedb("node drain n1", 0)

	var former any
	for reboot := range 2 {
		// Only its time tells a loss from the one before, and that has whole seconds.
		testkit.Until(t, "the second of the former loss is over", testkit.Holds(func() bool {
			return time.Now().UTC().Format(time.RFC3339) != former
		}))

		p.PowerOff()
		p.StartReady()

		var loss map[string]any
		testkit.Until(t, "the loss is stored", testkit.Holds(func() bool {
			_, cluster := p.Call(http.MethodGet, "/v1/clusters/c", "")
			status, _ := cluster["status"].(map[string]any)
			loss, _ = status["data_loss"].(map[string]any)
			return loss["at"] != former
		}))
		if loss["planned"] != true {
			t.Fatalf("reboot %d: got %v, want a planned loss", reboot+1, loss)
		}
		former = loss["at"]
	}
	p.AwaitStatus(0, "after its node was drained")
}
