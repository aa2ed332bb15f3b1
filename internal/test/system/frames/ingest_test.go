package frames

import (
	"bytes"
	"encoding/json"
	"fmt"
	"image"
	"image/jpeg"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// uniqueJPEG returns a JPEG that is unique to n.
func uniqueJPEG(n int) []byte {
	img := image.NewGray(image.Rect(0, 0, 16+n, 16))
	var b bytes.Buffer
	if err := jpeg.Encode(&b, img, nil); err != nil {
		panic(err)
	}
	return b.Bytes()
}

// postFrames posts a body for cam-1 and returns what was answered.
func postFrames(p *agenttest.Agent, media string, body []byte) string {
	p.T.Helper()
	res, err := http.Post("http://"+p.Addr()+"/v1/ingest/cam-1", media, bytes.NewReader(body))
	if err != nil {
		p.T.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		p.T.Fatalf("%s: %d %s %v", media, res.StatusCode, text, err)
	}
	return string(text)
}

// awaitStored waits until cam-1 has n frames, and returns their data.
func awaitStored(p *agenttest.Agent, n int) map[string]string {
	p.T.Helper()
	var page wire.FramePage
	testkit.Eventually(p.T, func() error {
		res, err := http.Get("http://" + p.Addr() + "/v1/frames/cam-1?limit=10000")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		page = wire.FramePage{}
		if err := json.NewDecoder(res.Body).Decode(&page); err != nil || len(page.Frames) != n {
			return fmt.Errorf("there are %d frames, want %d (%v)", len(page.Frames), n, err)
		}
		return nil
	})
	data := map[string]string{}
	for _, f := range page.Frames {
		for size := range f.Sizes {
			res, err := http.Get("http://" + p.Addr() + "/v1/frames/cam-1/" + strings.ReplaceAll(f.Frame, "?", "%3F") + "__" + size)
			if err != nil {
				p.T.Fatal(err)
			}
			b, _ := io.ReadAll(res.Body)
			res.Body.Close()
			data[f.Frame] = string(b)
		}
	}
	return data
}

// decrement decrements all frames and checks that no keys remain.
func decrement(p *agenttest.Agent, frames map[string]string) {
	p.T.Helper()
	for part := range slices.Chunk(slices.Collect(maps.Keys(frames)), 1000) {
		in := wire.DecrementFrames{}
		for _, f := range part {
			in.Decrements = append(in.Decrements, wire.Decrement{Key: "ref__" + f, By: 1})
		}
		body, _ := json.Marshal(in)
		p.Change(http.MethodPost, "/v1/frames/cam-1/decr", string(body))
	}
	awaitStored(p, 0)
}

// masterOf is the master of cluster c.
func masterOf(p *agenttest.Agent) *redis.Client {
	p.T.Helper()
	_, at := p.Call(http.MethodGet, "/v1/instances/c-redis-node-0", "")
	rdb := redis.NewClient(&redis.Options{Addr: fmt.Sprintf("%v:%v", at["host"], at["port"]), Password: p.Password()})
	p.T.Cleanup(func() { rdb.Close() })
	return rdb
}

// Frames from every input can be read back, and are deleted when their count reaches zero.
func TestIngestAcceptsEveryInput(t *testing.T) {
	t.Parallel()
	p := agenttest.StartWithSource(t)
	in := filepath.Join(p.Dir, "in")
	if err := os.Mkdir(in, 0o755); err != nil {
		t.Fatal(err)
	}
	node := p.Status("node")
	p.Change(http.MethodPut, "/v1/ingestions/cam-1", fmt.Sprintf(
		`{"queue": {"kind": "list", "cluster": "c", "key": "q"}, "directory": {"node": %q, "path": %q, "done": %q}}`, node, in, filepath.Join(p.Dir, "done")))

	postFrames(p, "image/jpeg", uniqueJPEG(0))
	postFrames(p, "video/x-motion-jpeg", slices.Concat(uniqueJPEG(1), uniqueJPEG(2)))
	var stream bytes.Buffer
	f := ingest.Frame{ID: "3", Sizes: []ingest.Size{{Name: "19x16", Data: uniqueJPEG(3)}}}
	if err := f.Write(&stream); err != nil {
		t.Fatal(err)
	}
	postFrames(p, wire.ContentFrames, stream.Bytes())
	postFrames(p, wire.ContentFrames, stream.Bytes()) // a retry stores nothing
	f = ingest.Frame{ID: "4", Sizes: []ingest.Size{{Name: "20x16", Data: uniqueJPEG(4)}}}
	var element bytes.Buffer
	f.Write(&element)
	if err := masterOf(p).LPush(t.Context(), "q", element.Bytes()).Err(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(in, "5.jpg"), uniqueJPEG(5), 0o644); err != nil {
		t.Fatal(err)
	}
	results, err := p.Client().Ingest(t.Context(), "cam-1", []ingest.Frame{{Sizes: []ingest.Size{{Name: "22x16", Data: uniqueJPEG(6)}}}}, client.IngestOptions{})
	if err != nil || results[0].Error != nil {
		t.Fatalf("client: %+v, %v", results, err)
	}

	data := awaitStored(p, 7)
	for n := range 7 {
		if !slices.Contains(slices.Collect(maps.Values(data)), string(uniqueJPEG(n))) {
			t.Errorf("shot %d is not there", n)
		}
	}
	decrement(p, data)
	testkit.Eventually(t, func() error {
		_, err := os.Stat(filepath.Join(p.Dir, "done", "5.jpg"))
		return err
	})
	rdb := masterOf(p)
	testkit.Eventually(t, func() error {
		if n, err := rdb.Exists(t.Context(), "q", "q:taken:"+node, "q:bad").Result(); n != 0 || err != nil {
			return fmt.Errorf("%d queues are left (%v)", n, err)
		}
		return nil
	})
	// An unreadable input is reported to the user, not only logged.
	p.Change(http.MethodPut, "/v1/ingestions/cam-2", fmt.Sprintf(`{"directory": {"node": %q, "path": %q, "delete": true}}`, node, filepath.Join(p.Dir, "nowhere")))
	api := p.Client()
	testkit.Eventually(t, func() error {
		st, err := api.IngestStatus(t.Context(), "cam-2")
		if wrong := p.Status("degraded"); err != nil || len(st.Inputs) != 1 || !strings.Contains(st.Inputs[0].Trouble, "no such file") || !strings.Contains(wrong, "source cam-2") {
			return fmt.Errorf("inputs %+v, degraded %s, %v", st.Inputs, wrong, err)
		}
		return nil
	})
	p.Change(http.MethodDelete, "/v1/ingestions/cam-2", "")
	p.Change(http.MethodDelete, "/v1/ingestions/cam-1", "") // the inputs end with it
	testkit.Eventually(t, func() error {
		if n := strings.Count(p.Log.All(), "input stopped"); n < 3 {
			return fmt.Errorf("%d inputs ended", n)
		}
		return nil
	})
	dashboardIsDrawn(p)
	if exposition := p.Metrics(); !strings.Contains(exposition, `framedb_refcount_decrements_total{by="http",cluster="c"} 7`) {
		t.Error("7 decrements over HTTP are not told")
	}
	p.MustStop()
}

type dashboardPanel struct {
	Title   string `json:"title"`
	Targets []struct {
		Expr string `json:"expr"`
	} `json:"targets"`
	Panels []dashboardPanel `json:"panels"` // of a collapsed row
}

// dashboardIsDrawn checks that the agent exports every metric that deploy/grafana uses.
func dashboardIsDrawn(p *agenttest.Agent) {
	p.T.Helper()
	text, err := os.ReadFile(agenttest.RepoPath(p.T, "deploy/grafana/framedb.json"))
	if err != nil {
		p.T.Fatal(err)
	}
	var board struct {
		Title  string           `json:"title"`
		UID    string           `json:"uid"`
		Panels []dashboardPanel `json:"panels"`
	}
	if err := json.Unmarshal(text, &board); err != nil || board.Title == "" || board.UID == "" || len(board.Panels) < 10 {
		p.T.Fatalf("the dashboard has %d panels: %v", len(board.Panels), err)
	}
	exposition := []byte(p.Metrics())
	name := regexp.MustCompile(`(?:framedb|go|process)_[a-z0-9_]+`)
	var panels []dashboardPanel
	for _, panel := range board.Panels {
		panels = append(append(panels, panel), panel.Panels...)
	}
	for _, panel := range panels {
		for _, target := range panel.Targets {
			for _, metric := range name.FindAllString(target.Expr, -1) {
				if metric == "framedb_id" {
					continue // a label
				}
				base := strings.TrimSuffix(metric, "_bucket")
				// A counter with labels appears only after its first increment.
				if !bytes.Contains(exposition, []byte("\n"+metric)) && !bytes.Contains(exposition, []byte("# TYPE "+base+" ")) && !lateMetrics[metric] {
					p.T.Errorf("panel %q draws %s, which the agent does not tell", panel.Title, metric)
				}
			}
		}
	}
}

// lateMetrics appear only after the first failure, retention run, segment or consumed frame.
var lateMetrics = map[string]bool{
	"framedb_ingest_failed_frames_total": true, "framedb_ingest_refused_total": true, "framedb_refcount_failures_total": true,
	"framedb_refcount_retention_frames_total": true, "framedb_refcount_retention_bytes_total": true,
	"framedb_refcount_source_frames": true, "framedb_refcount_source_bytes": true,
	"framedb_bucket_damaged_objects": true, "framedb_bucket_checked_bytes_total": true,
	"framedb_bucket_database_damaged": true, "framedb_other_disk_free_bytes": true, "framedb_other_disk_size_bytes": true,
	"framedb_cluster_data_lost_timestamp_seconds": true, "framedb_cluster_data_loss_planned": true,
	"framedb_cluster_partial_loss_timestamp_seconds": true,                                                        // only after a loss: see internal/test/soak/clusters
	"framedb_tls_certificate_expires_seconds":        true, "framedb_redis_tls_certificate_expires_seconds": true, // only with TLS
	"framedb_job_objects": true, "framedb_job_workers": true, "framedb_job_paused": true, "framedb_job_attempts_total": true,
	"framedb_recording_segments_total": true, "framedb_recording_bytes_total": true,
	"framedb_group_frames_total": true, "framedb_group_redelivered_total": true, "framedb_group_lag_seconds": true,
	"framedb_group_out_of_order_total": true, "framedb_group_pending_seconds": true, "framedb_group_source_last_frame_seconds": true,
	"framedb_consumer_work_seconds_bucket": true, "framedb_consumer_frame_age_seconds_bucket": true,
	"framedb_group_lag_frames": true, "framedb_group_remote_sources": true, "framedb_group_pending_frames": true, // see the package consumers

	// After a request for an object, or a measurement:
	"framedb_instance_requests_total": true, "framedb_instance_errors_total": true, "framedb_instance_request_seconds_bucket": true,
	"framedb_instance_received_bytes_total": true, "framedb_instance_sent_bytes_total": true,
	"framedb_instance_used_bytes": true, "framedb_instance_limit_bytes": true,
	// For a cluster with metrics:
	"framedb_redis_up": true, "framedb_redis_used_memory_bytes": true, "framedb_redis_replica_lag_bytes": true,
	"framedb_redis_ops_per_second": true, "framedb_redis_connected_clients": true, "framedb_redis_keys": true,
}

// Frames that were acknowledged as durable are stored exactly once after a crash.
func TestDurableFramesSurviveAgentKill(t *testing.T) {
	t.Parallel()
	p := agenttest.StartWithSource(t)
	const frames = 400
	var mu sync.Mutex
	acked, failed := 0, 0
	stream := p.Client().IngestStream(t.Context(), "cam-1", client.IngestOptions{Level: ingest.Level{Promise: ingest.Durable}}, func(r ingest.Result) {
		mu.Lock()
		defer mu.Unlock()
		if acked++; r.Error != nil {
			failed++
		}
	})
	count := func() int {
		mu.Lock()
		defer mu.Unlock()
		return acked
	}
	sent := make(chan error, 1)
	go func() {
		for n := range frames {
			data := append(bytes.Repeat([]byte{byte(n), byte(n >> 8)}, 20_000), fmt.Sprint("frame ", n)...)
			if err := stream.Send(ingest.Frame{Sizes: []ingest.Size{{Name: "8x8", Data: data}}}); err != nil {
				sent <- err
				return
			}
		}
		sent <- stream.Close()
	}()
	for _, after := range []int{1, frames / 3} {
		testkit.Eventually(t, func() error {
			if n := count(); n < after {
				return fmt.Errorf("%d frames are acknowledged", n)
			}
			return nil
		})
		p.Kill()
		p.StartReady()
	}
	if err := <-sent; err != nil || failed > 0 {
		t.Fatalf("%d frames failed: %v", failed, err)
	}
	data := awaitStored(p, frames)
	seen := map[string]bool{}
	for _, d := range data { // compare by data: a retry keeps the name of the first attempt
		seen[d] = true
	}
	if len(seen) != frames {
		t.Errorf("%d different frames are there, want %d", len(seen), frames)
	}
	decrement(p, data)
}
