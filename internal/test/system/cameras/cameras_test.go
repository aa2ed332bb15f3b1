package cameras

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// decoders returns the process IDs of the ffmpegs that scale to a width.
func decoders(width int) (pids []string) {
	lists, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range lists {
		if args, _ := os.ReadFile(path); bytes.Contains(args, fmt.Appendf(nil, "scale=%d:", width)) && bytes.Contains(args, []byte("concat")) {
			pids = append(pids, filepath.Base(filepath.Dir(path)))
		}
	}
	return pids
}

// hasRestartedBy takes a group's frames up to the first one after a time, and reports whether one has restarted.
func hasRestartedBy(t *testing.T, api *client.Client, group client.Consume, after time.Time) (hasRestarted bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.PollTimeout)
	defer cancel()

	consumer, err := api.Consume(ctx, group)
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()

	for f, err := range consumer.All() {
		if err != nil {
			t.Fatal(err)
		}
		hasRestarted = hasRestarted || f.Restarted
		if f.Time.After(after) {
			break
		}
	}
	return hasRestarted
}

func TestCameraReachesConsumersAndSurvivesItsAgent(t *testing.T) {
	t.Parallel()
	const login = `admin:s3cret@:/#?%'`
	width := 200 + os.Getpid()%500 // tells this test's ffmpeg from others
	sizes := []string{fmt.Sprintf("%dx120", width), "64x36"}
	server := videotest.NewCamera(t, videotest.Spec{Frames: 6000}, login)
	p := agenttest.StartWithSource(t, agenttest.DebugLog)
	dir := t.TempDir()
	write := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	awaitCamera := func(cause string) {
		t.Helper()
		testkit.Eventually(t, func() error {
			st, err := p.Client().IngestStatus(t.Context(), "gate")
			if err != nil || len(st.Inputs) != 1 || st.Inputs[0].Camera.Cause != cause || st.Inputs[0].Camera.State == wire.CameraConnecting {
				return fmt.Errorf("%+v, %v", st.Inputs, err)
			}
			return nil
		})
	}
	awaitNoDecoder := func() {
		t.Helper()
		testkit.Eventually(t, func() error {
			if pids := decoders(width); len(pids) > 0 {
				return fmt.Errorf("ffmpeg is left: %v", pids)
			}
			return nil
		})
	}
	p.Framedb("source map gate --groups", 0)
	p.Framedb("ingestion set gate --camera file:/dev/null", 2, "--camera", "rtsp://")
	set := "ingestion set gate --fps 5 --sizes " + strings.Join(sizes, ",") + " --camera "
	p.Framedb(set+server.URL()+" --camera-login-file "+write("wrong", "admin:s3cret\n"), 0, "framedb ingest status gate")
	awaitCamera("login refused")
	p.Framedb("ingest status gate", 0, "down", "login refused")
	if !strings.Contains(p.Metrics(), "\nframedb_ingest_cameras_down 1") {
		t.Error("no metric counts the camera")
	}
	p.Framedb("status", 0, "camera of source gate", "login refused")

	masked := strings.TrimSuffix(server.URL(), "main") + "..."
	p.Framedb(set+masked+" --camera-login-file "+write("right", login+"\n"), 0, masked)
	// receive takes frames that were captured from now on.
	receive := func(size, format string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		since, last, got := time.Now(), -1, 0
		consumer, err := p.Client().Consume(ctx, client.Consume{Sources: []string{"gate"}, Size: size})
		if err != nil {
			t.Fatal(err)
		}
		defer consumer.Close()
		for f, err := range consumer.All() {
			if err != nil {
				t.Fatalf("waiting for %s in the format %q, after picture %d: %v", size, format, last, err)
			}
			n := videotest.Number(t, size, f.Data)
			if n <= last || f.Time.Before(server.Captured(n).Add(-300*time.Millisecond)) {
				t.Fatalf("after picture %d comes %d with the time %v, captured at %v", last, n, f.Time, server.Captured(n))
			}
			if last = n; f.Time.After(since) && (f.Format == "bgr24") == (format == "bgr24") {
				if got++; got == 3 {
					return
				}
			}
		}
	}
	receive(sizes[0], "jpeg")
	if pids := decoders(width); len(pids) != 1 {
		t.Errorf("the decoders are %v", pids)
	}

	queueing := client.Consume{Group: "queue", Sources: []string{"gate"}, Size: sizes[1], KeepLast: 10000}
	hasRestartedBy(t, p.Client(), queueing, time.Now()) // creates the group
	server.Frozen.Store(true)                           // a waiting ffmpeg does not notice that its pipes are closed
	p.Kill()
	awaitNoDecoder()
	killed := time.Now()
	server.Frozen.Store(false)
	p.StartReady()
	receive(sizes[1], "jpeg")
	if !hasRestartedBy(t, p.Client(), queueing, killed) {
		t.Error("got the first frame after the agent's restart without restarted, want it")
	}

	declared := "ingestions:\n- {source_id: gate, camera: {url: " + masked + "}, camera_file: gate.camera, pixels: bgr24, sizes: [" + sizes[0] + "]}\n"
	p.Framedb("apply -f "+write("a.yaml", declared), 0, "stay as they are")
	receive(sizes[0], "bgr24")
	p.Framedb("export", 0, masked, "camera_file: secrets/gate.camera")
	p.Framedb("ingestion delete gate", 0)
	awaitNoDecoder()
	p.Framedb("apply -f "+filepath.Join(dir, "a.yaml"), 2, "gate.camera")
	write("gate.camera", server.URL()+"\n"+login+"\n")
	p.Framedb("apply -f "+filepath.Join(dir, "a.yaml"), 0)
	awaitCamera("")
	p.Framedb("apply -f "+filepath.Join(dir, "a.yaml"), 0, "0 changes made, 1 unchanged")
	write("gate.camera", server.URL()+"\nadmin:s3cret\n")
	p.Framedb("apply -f "+filepath.Join(dir, "a.yaml"), 0, "update ingestion gate: camera")
	awaitCamera("login refused")
	if log := p.Log.All(); strings.Contains(log, "s3cret") || strings.Contains(log, "/main") {
		t.Errorf("a secret is in the log:\n%s", log)
	}
}

func TestCameraDecodingErrorsAreCounted(t *testing.T) {
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 25, Filter: "noise=alls=40:allf=t", Args: []string{"-qp", "10"}}, "")
	server.Lose.Store(math.MaxInt64)
	server.LoseInKeyframe.Store(math.MaxInt64) // on a busy machine, the agent decodes only keyframes
	p := agenttest.StartWithSource(t)
	p.Framedb("source map gate --groups", 0)
	p.Framedb("ingestion set gate --camera "+server.URL(), 0)

	api := p.Client()
	testkit.Eventually(t, func() error {
		st, err := api.IngestStatus(t.Context(), "gate")
		if err != nil || len(st.Inputs) != 1 || st.Inputs[0].Camera.DecodeErrors == 0 || st.Inputs[0].Camera.Dropped == 0 {
			return fmt.Errorf("%+v, %v", st.Inputs, err)
		}

		list, err := api.Findings(t.Context())
		list = slices.DeleteFunc(list, func(f wire.Finding) bool { return !strings.HasPrefix(f.What, "the camera of source gate ") })
		if len(list) != 1 || !strings.Contains(list[0].What, "decoding errors") {
			return fmt.Errorf("got the camera's findings %+v, %v; want one about decoding errors", list, err)
		}
		return nil
	})
	if !regexp.MustCompile(`\nframedb_ingest_camera_decode_errors_total [1-9]`).MatchString(p.Metrics()) {
		t.Error("no metric counts the errors")
	}
}
