package consumers

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// Consumers keep their frames if a killed agent restarts quickly. They acknowledge them to
// the new process, and no frame is redelivered.
func TestSoakConsumersOutliveTheirAgent(t *testing.T) {
	t.Parallel()
	testkit.Repeat(t, consumersOutliveTheirAgent)
}

func consumersOutliveTheirAgent(t *testing.T) {
	p := agenttest.NewPipeline(t)
	recorder := p.Consume(t.Context(), client.Consume{Group: "recorder", KeepLast: 1000, ManualAck: true})
	p.Write(8)
	batch := agenttest.WantBatch(t, recorder, 1, 2, 3, 4, 5, 6, 7, 8)
	p.Kill()
	testkit.Outage(t, 2*time.Second)
	p.StartReady()
	other := p.Consume(t.Context(), client.Consume{Group: "recorder", KeepLast: 1000, ManualAck: true})
	for i, f := range batch {
		if string(f.Data) != fmt.Sprint("frame ", i+1) {
			t.Errorf("frame %d has changed to %q", i+1, f.Data)
		}
		if err := f.Ack(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	p.MustStop() // a clean shutdown this time
	p.StartReady()
	recorder.Close()
	p.Write(2)
	agenttest.WantBatch(t, other, 9, 10)
	other.Close()
	list, err := p.DB.Client().Groups(t.Context(), "")
	if err != nil || len(list.Groups) != 1 || list.Groups[0].Sources[0].Redelivered != 0 || list.Groups[0].Sources[0].Acknowledged != 8 {
		t.Errorf("groups %+v, %v", list.Groups, err)
	}
	testkit.Eventually(t, func() error {
		exposition := p.Metrics()
		for _, metric := range []string{"frames_total", "redelivered_total", "lag_seconds", "lag_frames", "pending_frames", "pending_seconds"} {
			if !strings.Contains(exposition, "\nframedb_group_"+metric+`{cluster="c1",group="recorder"`) {
				return fmt.Errorf("framedb_group_%s is not told", metric)
			}
		}
		for _, metric := range []string{"work_seconds", "frame_age_seconds"} {
			if !strings.Contains(exposition, "\nframedb_consumer_"+metric+`_bucket{group="recorder"`) {
				return fmt.Errorf("framedb_consumer_%s is missing", metric)
			}
		}
		for _, line := range []string{`announced_total{by="writer",cluster="c1",source="cam-1"} 10`, `last_frame_seconds{cluster="c1",source="cam-1"}`} {
			if !strings.Contains(exposition, "\nframedb_group_source_"+line) {
				return fmt.Errorf("framedb_group_source_%s is missing", line)
			}
		}
		return nil
	})
}

// Breaking out of the loop releases the current frame to another consumer.
func TestLoopBreakReleasesFrame(t *testing.T) {
	t.Parallel()
	p := agenttest.NewPipeline(t)
	one := p.Consume(t.Context(), client.Consume{Group: "g", KeepLast: 10})
	p.Write(3)
	seen := 0
	for frame, err := range one.All() {
		if err != nil {
			t.Fatal(err)
		}
		if seen++; string(frame.Data) == "frame 2" {
			break
		}
	}
	again := agenttest.WantBatch(t, one, 2)
	if seen != 2 || again[0].Deliveries != 2 {
		t.Errorf("after %d frames the second one came for the %d. time", seen, again[0].Deliveries)
	}
	late, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	agenttest.WantBatch(t, one, 3)
	if _, err := one.Take(late, 1); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("without a frame: %v", err)
	}
	waiting, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	_, err := p.DB.Consume(waiting, client.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 1, OnNote: func(string) { giveUp() }})
	if !errors.Is(err, wire.ErrConflict) {
		t.Errorf("another keep_last: %v", err)
	}
}
