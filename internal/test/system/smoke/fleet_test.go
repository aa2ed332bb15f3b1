package smoke

import (
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestDrainedNodeRebootsWithoutAlert(t *testing.T) {
	t.Parallel()
	p := agenttest.New(t)
	p.StartReady("--node-name", "n1")
	p.Change(http.MethodPost, "/v1/clusters", `{"name": "c", "node_tag": "node-1", "replicas": 1, "quorum": 1}`)
	p.AwaitStatus(0, " ready ")
	p.AwaitOutput("node drain n1", 0, "n1 is drained", "no source or group needs these instances")

	p.KillServers()
	p.StartReady("--node-name", "n1")
	p.AwaitStatus(0, " drained ", "cluster c restarted empty", "read by key")

	p.AwaitOutput("node drain n1 --undo", 0)
	p.Change(http.MethodPost, "/v1/sources/cam-1/mappings", `{"node_tag": "node-1"}`)
	p.AwaitStatus(0, "1 mapping", "cluster c restarted empty")
	for _, want := range []string{`framedb_cluster_data_loss_planned{cluster="c"} 1`, `framedb_cluster_data_lost_timestamp_seconds{cluster="c"}`} {
		if !strings.Contains(p.Metrics(), want) {
			t.Errorf("got no metric %s", want)
		}
	}
}
