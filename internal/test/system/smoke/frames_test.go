package smoke

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// A program reads its frames from shared memory, even after the agent is killed and
// restarted.
func TestSharedMemorySurvivesAgentRestart(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t)
	p.Post("/cluster/createCluster", `{"clusterName": "c", "nodeTag": "node-1", "replicas": 1, "quorum": 1, "enableMetrics": false}`)
	p.Post("/routing/createMapping", `{"sourceId": "camera-001", "nodeTag": "node-1"}`)
	db, err := client.Open(t.Context(), client.Config{Addrs: []string{p.SocketAddr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	key, data := wire.NewFrameKey("camera-001", 0, 0, 1), bytes.Repeat([]byte("frame"), 100_000)
	if _, err := db.PutFrame(t.Context(), key, map[string][]byte{"8x8": data}, frames.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	check := func(want int) error {
		view, err := db.ViewFrames(t.Context(), "camera-001", []string{key.Data("8x8")}, client.ViewOptions{})
		if err != nil {
			return err
		}
		defer view.Release()
		if !bytes.Equal(view.Frames[0].Data, data) {
			t.Errorf("the view has %d bytes, not those that were written", len(view.Frames[0].Data))
		}
		if view.Shared != want {
			return fmt.Errorf("%d frames are in shared memory", view.Shared)
		}
		return nil
	}
	testkit.Eventually(t, func() error { return check(1) })
	if served := p.Metric(`framedb_shared_memory_reads_total{result="served"}`); served == "0" || served == "" {
		t.Errorf("the metrics tell of %q reads", served)
	}
	p.Kill()
	if err := check(0); err != nil {
		t.Errorf("without the agent: %v", err)
	}
	p.StartReady()
	testkit.Eventually(t, func() error { return check(1) })
}

// Without shared memory, an agent still starts and responds like an older version.
func TestAgentRunsWithoutSharedMemory(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, "FRAMEDB_SHARED_MEMORY_BYTES=0")
	if limit := p.Metric("framedb_shared_memory_limit_bytes"); limit != "" {
		t.Errorf("it may take %s bytes", limit)
	}
}
