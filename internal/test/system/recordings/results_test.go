package recordings

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func (fx *fixture) stage(name wire.GroupName, source string) *client.Consumer {
	c, err := fx.client.Consume(fx.Context(), client.Consume{Sources: []string{source}, Group: name, KeepLast: 1000, Forward: true})
	check(fx.T, err)
	fx.Cleanup(func() { c.Close() })
	return c
}

// finish has a stage forward its next frame with a meta, or only acknowledge it without one.
func (fx *fixture) finish(stage *client.Consumer, meta string) frameStamp {
	fx.Helper()
	ctx, cancel := context.WithTimeout(fx.Context(), testkit.PollTimeout)
	defer cancel()

	got, err := stage.Take(ctx, 1)
	check(fx.T, err)
	stamp := frameStamp{number: videotest.Number(fx, "128x72", got[0].Data), time: got[0].Time}

	if meta == "" {
		check(fx.T, got[0].Ack(ctx))
	} else {
		check(fx.T, got[0].Forward(ctx, json.RawMessage(meta)))
	}
	return stamp
}

// awaitResults returns the results of a period, once they are stored up to the frame at last.
func (fx *fixture) awaitResults(source wire.SourceID, p wire.Period, label string, last time.Time) (all []wire.RecordedResult, gaps []wire.Period) {
	fx.Helper()
	testkit.Until(fx, "the results are stored", func() error {
		_, err := fx.client.Recording(fx.Context(), source, wire.Period{From: last, To: last.Add(time.Millisecond)}, false)
		return err
	})

	results, err := fx.client.OpenRecording(source).Results(fx.Context(), p, client.ResultsOptions{Label: label, NoWait: true})
	check(fx.T, err)
	defer results.Close()
	for r, err := range results.All() {
		check(fx.T, err)
		all = append(all, r)
	}
	return all, results.Covers.Gaps
}

// One stage is recorded from before it runs, and the other while it runs. The camera comes last.
func TestResultsLeadFromACameraToTheClipOfAnEvent(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.expectOutput(0, "recording start --stage detector --to archive", "no stage is named detector yet")
	detector, classifier := fx.stage("detector", "gate"), fx.stage("classifier", "detector.*")
	fx.must("recording start --stage classifier --to archive --keep 48h")
	fx.must("ingestion set gate --fps 5 --record archive --camera " + videotest.NewCamera(t, videotest.Spec{Frames: 5000}, "").URL())

	fx.finish(detector, `{"boxes":[{"box":[1,1,9,9],"label":"car\u001b[2J"}]}`)
	fx.finish(classifier, `{"label":"van"}`)
	for range 10 {
		fx.finish(detector, "")
	}
	event := fx.finish(detector, `{"boxes":[{"box":[1,1,9,9],"label":"person"}]}`)
	fx.finish(classifier, `{"label":"courier"}`)

	found, _ := fx.awaitResults("classifier.gate", wire.Period{}, "courier", event.time)
	if len(found) != 1 || !found[0].Time.Equal(event.time) || found[0].Origin != "gate" || !strings.Contains(string(found[0].Meta), "person") {
		t.Fatalf("got %+v, want the frame of %v with the results of both stages", found, event.time)
	}
	if earlier, _ := fx.awaitResults("detector.gate", wire.Period{}, "", event.time); len(earlier) != 2 || earlier[1].OriginID != found[0].OriginID {
		t.Errorf("got %+v of the detector, want two, and the second of the frame %s", earlier, found[0].OriginID)
	}

	shown := fx.get(" --wait" + between(found[0].Time.Add(-5*time.Second), found[0].Time.Add(5*time.Second)))
	if !slices.Contains(shown, event.number) {
		t.Errorf("got a clip with the pictures %v, want %d among them", shown, event.number)
	}

	fx.expectOutput(0, "recording results detector.gate --from -1h --label person", "1 result from")
	fx.expectOutput(0, "recording results detector.gate", `car\x1b[2J`)
	fx.expectOutput(0, "recording results detector.gate --from -2h --to -1h", "gap: nothing is known")
	fx.expectOutput(3, "recording results gate", "such as detector.gate")
	clip := filepath.Join(t.TempDir(), "clip.mp4")
	fx.expectOutput(3, "recording get detector.gate --from -1h "+clip, "those of its origin, gate")
	fx.expectOutput(2, "recording start --stage detector.gate --to archive", "is not the name of a stage")
	fx.expectOutput(2, "recording start gate --stage detector --to archive", "either SOURCE or --stage")
	fx.expectOutput(3, "recording start --stage detector --to nowhere", "framedb bucket create nowhere")
	fx.expectOutput(0, "recording start detector.gate --to archive", "stores the pictures of gate again")
}

func TestResultsSettingIsExportedAndApplied(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	export := func() string {
		text, _ := fx.framedb("export")
		path := filepath.Join(t.TempDir(), "deployment.yaml")
		check(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}

	without := export()
	fx.must("recording start --stage detector --to archive --keep 48h")
	fx.must("recording start --stage detector --to archive")
	fx.expectOutput(4, "storage remove archive --yes", "recording stop --stage detector")
	with := export()

	fx.must("recording stop --stage detector")
	fx.expectOutput(0, "apply -f "+with, "recording detector")
	got, err := fx.client.RecordedStages(t.Context())
	if want := []wire.RecordedStage{{Stage: "detector", Instance: "archive", Keep: 2 * wire.DefaultRecordKeep}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %+v and %v, want %+v", got, err, want)
	}

	fx.must("apply --prune -f " + without)
	fx.expectOutput(3, "recording stop --stage detector", "not being recorded")
}

// The file's times lie a day ahead, and it is sent twice. The agent is killed with open segments.
func TestRecordedFileIsReadWhole(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.must("ingestion set gate --record archive")
	fx.must("recording start --stage detector --to archive")
	detector := fx.stage("detector", "gate")

	const frames = 50
	start := time.Now().Add(24 * time.Hour).Truncate(time.Second)
	send := fmt.Sprintf("ingest --source gate --wait-for recording-gate --start %s %s", start.Format(time.RFC3339), videotest.File(t, videotest.Spec{Frames: frames}))
	fx.must(send)
	var last frameStamp
	for range frames {
		last = fx.finish(detector, `{"label":"person"}`)
	}
	detector.Close()
	fx.must(send)

	fx.agent.Kill()
	fx.agent.StartReady()
	fx.awaitRecorded(last.time)

	period := wire.Period{From: start, To: start.Add(time.Hour)}
	if got, gaps := fx.awaitResults("detector.gate", period, "person", last.time); len(got) != frames || len(gaps) > 0 {
		t.Errorf("got %d results and the gaps %v, want %d and none", len(got), gaps, frames)
	}

	// Only the run's end tells the agent that the rest of this hour is not worth waiting for.
	testkit.Until(t, "the period is complete", func() error { return fx.client.OpenRecording("gate").Await(t.Context(), period) })

	recorded, err := fx.breakingClient().OpenRecording("gate").Frames(t.Context(), period, client.RecordingOptions{})
	check(t, err)
	defer recorded.Close()
	var numbers []int
	for f, err := range recorded.All() {
		check(t, err)
		numbers = append(numbers, videotest.Number(t, "128x72", f.Sizes[0].Data))
	}
	if len(numbers) != frames || !slices.IsSorted(numbers) || len(slices.Compact(numbers)) != frames {
		t.Errorf("got the pictures %v, want each of %d once", numbers, frames)
	}
}

// breakingClient returns a client whose first two answers with frames break off, as those for a slow reader do.
func (fx *fixture) breakingClient() *client.Client {
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", fx.agent.Socket())
	}}
	proxy := &httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", "localhost" }}

	var answers atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/frames") || answers.Add(1) > 2 {
			proxy.ServeHTTP(w, r)
			return
		}

		whole := httptest.NewRecorder()
		proxy.ServeHTTP(whole, r)
		w.Header().Set(wire.HeaderCovers, whole.Header().Get(wire.HeaderCovers))
		io.CopyN(w, whole.Body, int64(whole.Body.Len())*answers.Load()/3)
		http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}))
	fx.Cleanup(server.Close)

	c, err := client.New(client.Config{Addrs: []string{server.URL}, AddrsOnly: true})
	check(fx.T, err)
	fx.Cleanup(func() { c.Close() })
	return c
}
