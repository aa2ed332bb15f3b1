package nodes

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestAgentReportsFullDataDirectory(t *testing.T) {
	t.Parallel()
	t.Run("at the start", func(t *testing.T) {
		p := agenttest.New(t)
		p.LimitDisk("8k")
		if reported := p.RunFailing(); !strings.Contains(reported, "free space") {
			t.Errorf("the agent says\n%s", reported)
		}
	})
	t.Run("while running", func(t *testing.T) {
		p := agenttest.New(t)
		p.LimitDisk("16m")
		p.StartReady()
		filler := p.FillDisk()
		testkit.Eventually(t, func() error {
			// These requests are refused, but still fill the log's preallocated space.
			status, answer := p.Call(http.MethodPost, "/v1/sources/s/mappings", fmt.Sprintf(`{"node_tag": "t", "cluster": "none", "metadata": {"x": %q}}`, strings.Repeat("x", 60<<10)))
			if status != http.StatusInsufficientStorage || answer["code"] != "disk_full" || !strings.Contains(fmt.Sprint(answer["message"]), "free space") {
				return fmt.Errorf("%d %v", status, answer)
			}
			return nil
		})
		if wrong := p.Status("degraded"); !strings.Contains(wrong, "the disk of node "+p.Status("node")+" is full: ") {
			t.Errorf("degraded: %s", wrong)
		}
		if err := os.Remove(filler); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, func() error {
			status, answer := p.Call(http.MethodPut, "/v1/nodes/"+p.Status("node")+"/label", `{"label": "after"}`)
			if status != 200 {
				return fmt.Errorf("with space again: %d %v", status, answer)
			}
			return nil
		})
		if wrong := p.Status("degraded"); strings.Contains(wrong, "full") {
			t.Errorf("degraded with space again: %s", wrong)
		}
	})
}
