package storage

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// TestAgentRunsRealTiDB manages an instance by the routes of the first FrameDB. Its use must be
// known, although TiDB's statistics count blobs as empty.
func TestAgentRunsRealTiDB(t *testing.T) {
	program := os.Getenv("FRAMEDB_TEST_TIDB_SERVER")
	if program == "" {
		t.Skip("run make test-tidb")
	}
	p := agenttest.Start(t, "FRAMEDB_TIDB_SERVER="+program)
	const routes = "/framedb/persistent-instances"
	p.Change(http.MethodPost, routes, `{"framedb_id": "disk", "node_selector": {"framedb": "node-1"}, "storage_size": "4Mi"}`)
	testkit.Eventually(t, func() error {
		_, answer := p.Call(http.MethodGet, routes+"/disk", "")
		return agenttest.ContainsAll(fmt.Sprint(answer), "engine:tidb", "url:mysql://")
	})
	for i := range 4 {
		testkit.Eventually(t, func() error {
			if status, text := putText(p, fmt.Sprint("/v1/framedbs/disk/objects/", i), strings.Repeat("x", 1<<20)); status >= 300 {
				return fmt.Errorf("put: %s", text)
			}
			return nil
		})
	}
	awaitWarning := func(want bool) {
		t.Helper()
		testkit.Eventually(t, func() error {
			if out, _ := p.RunStatus("--check", "--addr", "http://"+p.Addr()); strings.Contains(out, "persistent instance disk uses") != want {
				return fmt.Errorf("status says:\n%s", out)
			}
			return nil
		})
	}
	awaitWarning(true)
	p.Change(http.MethodPost, routes+"/disk/update", `{"storageSize": "1Gi"}`)
	awaitWarning(false)
	p.Change(http.MethodDelete, routes+"/disk", "")
	p.AwaitStorageGone("disk")
	if pids := p.PIDs("tidb"); len(pids) > 0 {
		t.Errorf("processes %v are left", pids)
	}
}
