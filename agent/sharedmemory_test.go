package agent

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// A program reads its frames from shared memory, even after the agent is killed and
// restarted.
func TestSharedMemorySurvivesAgentRestart(t *testing.T) {
	t.Parallel()
	p := newProc(t)
	p.startReady()
	p.post("/cluster/createCluster", `{"clusterName": "c", "nodeTag": "node-1", "replicas": 1, "quorum": 1, "enableMetrics": false}`)
	p.post("/routing/createMapping", `{"sourceId": "camera-001", "nodeTag": "node-1"}`)
	db, err := client.Open(t.Context(), client.Config{Addrs: []string{"unix://" + p.dir + "/agent.sock"}})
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
	eventually(t, func() error { return check(1) })
	if served := metric(t, p, `framedb_shared_memory_reads_total{result="served"}`); served == "0" || served == "" {
		t.Errorf("the metrics tell of %q reads", served)
	}
	p.kill()
	if err := check(0); err != nil {
		t.Errorf("without the agent: %v", err)
	}
	p.startReady()
	eventually(t, func() error { return check(1) })
}

// Without shared memory, an agent still starts and responds like an older version.
func TestAgentRunsWithoutSharedMemory(t *testing.T) {
	t.Parallel()
	p := newProc(t)
	p.env = []string{"FRAMEDB_SHARED_MEMORY_BYTES=0"}
	p.startReady()
	if limit := metric(t, p, "framedb_shared_memory_limit_bytes"); limit != "" {
		t.Errorf("it may take %s bytes", limit)
	}
}

// metric is the value of a metric, "" if there is none.
func metric(t *testing.T, p *proc, name string) string {
	t.Helper()
	return valueIn(p.metrics(), name)
}

// sharedReads returns how often shared memory has served a frame, and has read one from Redis.
func (p *proc) sharedReads() (served, filled int) {
	p.t.Helper()
	exposition := p.metrics()
	served, _ = strconv.Atoi(valueIn(exposition, `framedb_shared_memory_reads_total{result="served"}`))
	filled, _ = strconv.Atoi(valueIn(exposition, "framedb_shared_memory_filled_total"))
	return served, filled
}

func valueIn(exposition, name string) string {
	for line := range strings.Lines(exposition) {
		if value, found := strings.CutPrefix(line, name+" "); found {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
