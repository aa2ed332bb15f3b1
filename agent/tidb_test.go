package agent

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
)

// TestAgentRunsRealTiDB manages an instance by the routes of the first FrameDB. Its use must be
// known, although TiDB's statistics count blobs as empty.
func TestAgentRunsRealTiDB(t *testing.T) {
	program := os.Getenv("FRAMEDB_TEST_TIDB_SERVER")
	if program == "" {
		t.Skip("run make test-tidb")
	}
	p := newProc(t)
	p.env = []string{"FRAMEDB_TIDB_SERVER=" + program}
	p.startReady()
	const routes = "/framedb/persistent-instances"
	p.change(http.MethodPost, routes, `{"framedb_id": "disk", "node_selector": {"framedb": "node-1"}, "storage_size": "4Mi"}`)
	eventually(t, func() error {
		_, answer := p.call(http.MethodGet, routes+"/disk", "")
		return containsAll(fmt.Sprint(answer), "engine:tidb", "url:mysql://")
	})
	for i := range 4 {
		eventually(t, func() error {
			if status, text := p.put(fmt.Sprint("/v1/framedbs/disk/objects/", i), strings.Repeat("x", 1<<20)); status >= 300 {
				return fmt.Errorf("put: %s", text)
			}
			return nil
		})
	}
	awaitWarning := func(want bool) {
		t.Helper()
		eventually(t, func() error {
			if out, _ := p.runStatus("--check", "--addr", "http://"+p.addr); strings.Contains(out, "persistent instance disk uses") != want {
				return fmt.Errorf("status says:\n%s", out)
			}
			return nil
		})
	}
	awaitWarning(true)
	p.change(http.MethodPost, routes+"/disk/update", `{"storageSize": "1Gi"}`)
	awaitWarning(false)
	p.change(http.MethodDelete, routes+"/disk", "")
	p.diskGone("disk")
	if pids := p.pidsOf("tidb"); len(pids) > 0 {
		t.Errorf("processes %v are left", pids)
	}
}
