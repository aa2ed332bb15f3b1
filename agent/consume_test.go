package agent

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/soaktest"
)

// pipeline is a real agent with a source for consumer groups.
type pipeline struct {
	*proc
	db *client.FrameDB
	n  uint64

	pythonWriter *pythonWriter
}

func newPipeline(t *testing.T, env ...string) *pipeline {
	p := &pipeline{proc: newProc(t)}
	p.env = env
	p.startReady()
	db, err := client.Open(t.Context(), client.Config{Addrs: []string{"unix://" + filepath.Join(p.dir, "agent.sock")}, AddrsOnly: true, RetryFor: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	p.db = db
	if _, err := db.Client().CreateCluster(t.Context(), wire.CreateCluster{Name: "c1", ClusterSpec: wire.ClusterSpec{NodeTag: "node-1", Replicas: 1, Quorum: 1}}, time.Minute); err != nil {
		t.Fatal(err)
	}
	mapping := wire.CreateMapping{NodeTag: "node-1", Metadata: []byte(`{"groups":true,"ref_count":1}`)}
	if _, err := db.Client().CreateMapping(t.Context(), "cam-1", mapping); err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *pipeline) write(n int) {
	p.t.Helper()
	for range n {
		p.n++
		data := map[string][]byte{"8x8": fmt.Append(nil, "frame ", p.n)}
		opts := frames.PutOptions{Meta: fmt.Sprintf(`{"n":%d}`, p.n)}
		if _, err := p.db.PutFrame(p.t.Context(), wire.NewFrameKey("cam-1", 0, 0, p.n), data, opts); err != nil {
			p.t.Fatal(err)
		}
	}
}

func (p *pipeline) consume(ctx context.Context, in client.Consume) *client.Consumer {
	p.t.Helper()
	in.Sources = []string{"cam-*"}
	c, err := p.db.Consume(ctx, in)
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { c.Close() })
	return c
}

// wantBatch takes a batch and checks the frame numbers in its data.
func wantBatch(t *testing.T, c *client.Consumer, numbers ...int) []*client.Frame {
	t.Helper()
	var all []*client.Frame
	for len(all) < len(numbers) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		got, err := c.Take(ctx, len(numbers)-len(all))
		cancel()
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, got...)
	}
	for i, f := range all {
		if want := fmt.Sprint("frame ", numbers[i]); string(f.Data) != want || string(f.Meta) != fmt.Sprintf(`{"n":%d}`, numbers[i]) {
			t.Errorf("got %q with %s, want %q", f.Data, f.Meta, want)
		}
	}
	return all
}

// Consumers keep their frames if a killed agent restarts quickly. They acknowledge them to
// the new process, and no frame is redelivered.
func TestSoakConsumersOutliveTheirAgent(t *testing.T) {
	t.Parallel()
	soaktest.Repeat(t, consumersOutliveTheirAgent)
}

func consumersOutliveTheirAgent(t *testing.T) {
	p := newPipeline(t)
	recorder := p.consume(t.Context(), client.Consume{Group: "recorder", KeepLast: 1000, ManualAck: true})
	p.write(8)
	batch := wantBatch(t, recorder, 1, 2, 3, 4, 5, 6, 7, 8)
	p.kill()
	soaktest.Outage(t, 2*time.Second)
	p.startReady()
	other := p.consume(t.Context(), client.Consume{Group: "recorder", KeepLast: 1000, ManualAck: true})
	for i, f := range batch {
		if string(f.Data) != fmt.Sprint("frame ", i+1) {
			t.Errorf("frame %d has changed to %q", i+1, f.Data)
		}
		if err := f.Ack(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	p.term() // a clean shutdown this time
	p.startReady()
	recorder.Close()
	p.write(2)
	wantBatch(t, other, 9, 10)
	other.Close()
	list, err := p.db.Client().Groups(t.Context(), "")
	if err != nil || len(list.Groups) != 1 || list.Groups[0].Sources[0].Redelivered != 0 || list.Groups[0].Sources[0].Acknowledged != 8 {
		t.Errorf("groups %+v, %v", list.Groups, err)
	}
	eventually(t, func() error {
		exposition := p.metrics()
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
	p := newPipeline(t)
	one := p.consume(t.Context(), client.Consume{Group: "g", KeepLast: 10})
	p.write(3)
	seen := 0
	for frame, err := range one.All() {
		if err != nil {
			t.Fatal(err)
		}
		if seen++; string(frame.Data) == "frame 2" {
			break
		}
	}
	again := wantBatch(t, one, 2)
	if seen != 2 || again[0].Deliveries != 2 {
		t.Errorf("after %d frames the second one came for the %d. time", seen, again[0].Deliveries)
	}
	late, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	wantBatch(t, one, 3)
	if _, err := one.Take(late, 1); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("without a frame: %v", err)
	}
	waiting, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	_, err := p.db.Consume(waiting, client.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 1, OnNote: func(string) { giveUp() }})
	if !errors.Is(err, wire.ErrConflict) {
		t.Errorf("another keep_last: %v", err)
	}
}
