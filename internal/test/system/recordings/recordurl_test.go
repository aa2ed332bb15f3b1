package recordings

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestRecordURLRecordsMainStreamUnderCamerasName(t *testing.T) {
	t.Parallel()
	const firstOfMain = 5000
	sub := videotest.NewCamera(t, videotest.Spec{FPS: 10}, "")
	main := videotest.NewCamera(t, videotest.Spec{FPS: 10, Width: 256, Height: 144, First: firstOfMain}, "admin:s3cret")
	withLogin := func(login string) string { return strings.Replace(main.URL(), "://", "://"+login+"@", 1) }

	fx := newFixture(t)
	expect := func(code int, line, text string) {
		t.Helper()
		if out, got := fx.framedb(line); got != code || !strings.Contains(out, text) || strings.Contains(out, "s3cret") {
			t.Fatalf("framedb %s: got the code %d, want %d and %q, without a secret:\n%s", line, got, code, text, out)
		}
	}

	// With a wrong password, the frames go on.
	expect(5, "camera add gate "+sub.URL()+" --wait 2m --record archive --record-url "+withLogin("admin:s3cret-typo"), "--record-url gives no video: login refused")
	fx.take(fx.consume("gate", false), 3)
	expect(0, "camera list", "its record URL rtsp://")
	testkit.Eventually(t, func() error {
		if out, _ := fx.framedb("status"); !strings.Contains(out, "its record URL gives no video: login refused") {
			return fmt.Errorf("the status is %s", out)
		}
		return nil
	})

	// The export names a file for the secrets, and applying it corrects the URL once.
	dir := t.TempDir()
	expect(0, "export", "on the third line")
	manifest := "ingestions:\n- {source_id: gate, camera: {}, camera_file: gate.camera, record: {instance: archive, offset_ms: 4000}}\n"
	check(t, os.WriteFile(filepath.Join(dir, "a.yaml"), []byte(manifest), 0o600))
	check(t, os.WriteFile(filepath.Join(dir, "gate.camera"), []byte(sub.URL()+"\n\n"+withLogin("admin:s3cret")+"\n"), 0o600))
	expect(0, "apply -f "+filepath.Join(dir, "a.yaml"), "record.url")
	expect(0, "apply -f "+filepath.Join(dir, "a.yaml"), "0 changes made")
	expect(0, "camera update gate --wait 2m --on-demand", "is streaming")

	stopped := time.Now()
	expect(0, "camera remove gate --yes", "removed")
	var found wire.Recording
	testkit.Eventually(t, func() (err error) {
		found, err = fx.client.Recording(t.Context(), "gate", wire.Period{}, false)
		return err
	})

	// The recording has begun before stopped, so the offset puts its start 4 s before that.
	if from := found.Ranges[0].From; from.After(stopped.Add(-4 * time.Second)) {
		t.Errorf("got a recording from %v, want one that begins 4 s before %v or earlier", from, stopped)
	}

	clip := filepath.Join(dir, "clip.mp4")
	fx.must("recording get gate " + clip + between(found.Ranges[0].From, found.Ranges[0].To))
	var picture bytes.Buffer
	check(t, video.Run(t.Context(), "", nil, &picture, "-i", clip, "-frames:v", "1", "-pix_fmt", "bgr24", "-f", "rawvideo", "pipe:1"))
	if got := videotest.Number(t, "256x144", picture.Bytes()); got < firstOfMain {
		t.Errorf("got picture %d, want one of the main stream", got)
	}
	if log := fx.agent.Log.All(); strings.Contains(log, "s3cret") {
		t.Errorf("a secret is in the log:\n%s", log)
	}
}
