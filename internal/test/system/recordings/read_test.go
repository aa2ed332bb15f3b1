package recordings

import (
	"bytes"
	"image/jpeg"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/desttest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// A program asks for the seconds around an event at once, while the camera still records them.
func TestProgramsWaitForThePeriodAndLearnWhatItCovers(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	camera := videotest.NewCamera(t, videotest.Spec{Frames: 1500}, "")
	consumer := fx.consume("gate", false)
	fx.must("ingestion set gate --fps 5 --record archive --camera " + camera.URL())
	event := fx.take(consumer, 5)[4]
	period, gate := wire.Period{From: event.time, To: event.time.Add(2 * time.Second)}, fx.client.OpenRecording("gate")

	clip, err := gate.MP4(t.Context(), period, client.RecordingOptions{})
	check(t, err)
	defer clip.Close()
	if n, err := io.Copy(io.Discard, clip); err != nil || n == 0 || clip.Covers.From.After(period.From) || !clip.Covers.To.Equal(period.To) || len(clip.Covers.Gaps) > 0 {
		t.Errorf("%d bytes cover %+v of %v: %v", n, clip.Covers, period, err)
	}

	frames, err := gate.Frames(t.Context(), period, client.RecordingOptions{Size: "64x32"})
	check(t, err)
	defer frames.Close()
	var numbers []int
	var times []time.Time
	for f, err := range frames.All() {
		check(t, err)
		numbers, times = append(numbers, videotest.Number(t, "64x32", f.Sizes[0].Data)), append(times, f.Time)
	}
	if len(numbers) < 49 || len(numbers) > 51 || numbers[len(numbers)-1] != numbers[0]+len(numbers)-1 || times[0].Before(period.From) {
		t.Fatalf("two seconds have the frames %v", numbers)
	}

	// The camera has a keyframe every 25 frames.
	i := slices.IndexFunc(numbers, func(n int) bool { return n%25 == 20 })
	from := between(times[i].Add(-time.Millisecond), period.To)
	pipe, received := desttest.Pipe(t)
	fx.expectOutput(0, "recording get gate --wait"+from+pipe, "800ms before --from")
	file := filepath.Join(t.TempDir(), "clip.mp4")
	fx.must("recording get gate" + from + desttest.Link(t, file))
	if linked, err := os.ReadFile(file); err != nil || len(linked) == 0 || len(linked) != len(received()) {
		t.Errorf("got %d bytes behind a link (%v), want the video that a pipe has got", len(linked), err)
	}

	still := filepath.Join(t.TempDir(), "still.jpg")
	check(t, os.Symlink("picture", still))
	desttest.Keeps(t, still)
	fx.must("recording get gate --wait" + from + still)
	data, err := os.ReadFile(still)
	check(t, err)
	if _, err := jpeg.Decode(bytes.NewReader(data)); err != nil || videotest.Number(t, "128x72", data) != numbers[i] {
		t.Errorf("the still is not picture %d as JPEG: %v", numbers[i], err)
	}
	fx.expectOutput(2, "recording get gate"+from+still+".png", "ends in .jpg")
	fx.expectOutput(2, "recording list gate --wait", "give --to")
	fx.expectOutput(2, "recording list gate --wait"+between(period.From, time.Now().Add(time.Hour)), "more than ten minutes ahead")
	// Nothing records this source, so there is nothing to wait for.
	fx.expectOutput(3, "recording list door --wait"+between(period.From, time.Now().Add(9*time.Minute)), "recording start door --to INSTANCE")

	fx.expectOutput(2, "recording delete gate --from -1h", "give --from and --to")
	// The period begins with a gap, whose video might wait on a dead node.
	out, code := fx.framedb("recording delete gate" + between(period.From.Add(-time.Hour), period.To))
	if code != 0 || !strings.Contains(out, "deleted the recording of gate from") || !strings.Contains(out, "may still arrive") {
		t.Errorf("got exit code %d and %q, want the deleted period and a warning", code, out)
	}
	fx.expectOutput(3, "recording list gate"+between(period.To.Add(-time.Second), period.To.Add(-time.Second/2)), "has no recording")
}
