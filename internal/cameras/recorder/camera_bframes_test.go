package recorder

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

const (
	// The cameras of this file repeat loopLength pictures, with a keyframe each second.
	loopLength      = 100
	keyframeEvery   = 25
	pictureInterval = time.Second / keyframeEvery
	// checkedPictures reaches beyond the second keyframe. spareFrames follow them, so that none lacks its B-frames.
	checkedPictures = 35
	spareFrames     = 10
)

// recordedCamera is a camera whose recorder does not run, so that all segments stay on its disk.
type recordedCamera struct {
	t        *testing.T
	recorder *Recorder
	stop     func()

	mu      sync.Mutex
	takes   []take // guarded by mu
	failure error  // guarded by mu: the latest
}

// take is the folder of one connection, and its live frames.
type take struct {
	folder *folder
	live   []video.Frame
}

func recordCamera(t *testing.T, url string, camera video.Camera) *recordedCamera {
	c := &recordedCamera{t: t, recorder: New(Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})}
	address, err := (&wire.IngestCamera{URL: url}).Address()
	check(t, err)
	camera.Address, camera.Options.Pixels = address, wire.PixelsBGR24
	camera.Record, camera.Deliver, camera.Failed = c.begin, c.deliver, c.failed

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { camera.Run(ctx) })
	c.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(c.stop)
	return c
}

// begin refuses a second connection, which a busy machine would cause, so that frames belong to the latest take.
func (c *recordedCamera) begin() video.Recording {
	c.recorder.mu.Lock()
	isSecond := len(c.recorder.open) > 0
	c.recorder.mu.Unlock()
	if isSecond {
		return nil
	}

	begun, err := c.recorder.Begin("gate", wire.IngestRecord{Instance: "archive"})
	if err != nil {
		c.t.Error(err)
		return nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.takes = append(c.takes, take{folder: begun.(connection).folder})
	return begun
}

func (c *recordedCamera) deliver(f video.Frame, _ string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	latest := &c.takes[len(c.takes)-1]
	latest.live = append(latest.live, f)
}

func (c *recordedCamera) failed(f *video.Failure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failure = f
}

// awaitTake returns the latest take once it has a live frame and enough video, and is not that of the folder former.
func (c *recordedCamera) awaitTake(former *folder) (latest take) {
	c.t.Helper()
	testkit.Until(c.t, "the camera delivers and records", func() error {
		c.mu.Lock()
		defer c.mu.Unlock()

		if len(c.takes) == 0 {
			return fmt.Errorf("got no recording, and the failure %v", c.failure)
		}
		latest = c.takes[len(c.takes)-1]

		frames := 0
		paths, _ := filepath.Glob(filepath.Join(latest.folder.path, "*.ts*")) // the pattern is valid
		for _, path := range paths {
			data, _ := os.ReadFile(path) // it may just have been closed
			frames += bytes.Count(data, []byte("\x00\x00\x01\xe0"))
		}
		if latest.folder == former || len(latest.live) == 0 || frames < checkedPictures+spareFrames {
			return fmt.Errorf("got %d live and %d recorded frames, and the failure %v", len(latest.live), frames, c.failure)
		}
		return nil
	})
	return latest
}

// stored returns what an upload would store of a folder, and the time of its start since PTS 0.
func (c *recordedCamera) stored(f *folder) (data []byte, start time.Duration) {
	for _, s := range c.recorder.waiting {
		if s.folder != f {
			continue
		}
		file, err := os.Open(s.path)
		check(c.t, err)
		defer file.Close()

		content, body, err := s.scan(file)
		if errors.Is(err, recording.ErrEmpty) {
			continue
		}
		check(c.t, err)
		if data == nil {
			start = content.From.Sub(s.zero)
		}

		segment, err := io.ReadAll(io.NewSectionReader(body, 0, content.Bytes))
		check(c.t, err)
		data = append(data, segment...)
	}
	return data, start
}

// checkVideo checks that a take has each picture from a keyframe on, at the timestamp of its live frame.
// The video may begin with up to leading frames that cannot be decoded.
func (c *recordedCamera) checkVideo(recorded take, leading int) {
	t := c.t
	data, from := c.stored(recorded.folder)
	d, err := video.DecodeStream(t.Context(), bytes.NewReader(data), "mpegts", video.Options{Pixels: wire.PixelsBGR24})
	check(t, err)
	defer d.Close()

	var first int
	var start time.Duration
	for i := range checkedPictures {
		f, err := d.Next()
		if err != nil {
			t.Fatalf("got %v after %d pictures, want %d", err, i, checkedPictures)
		}
		if i == 0 {
			first, start = numberOf(t, f), f.PTS
		}

		got, want := numberOf(t, f), (first+i)%loopLength
		at, wantAt := f.PTS, start+time.Duration(i)*pictureInterval
		if got != want || first%keyframeEvery != 0 || f.Errors > 0 || f.Damaged {
			t.Fatalf("got picture %d with %d errors in place %d, want %d without any", got, f.Errors, i, want)
		}
		if at != wantAt {
			t.Fatalf("got picture %d at %v, want %v", got, at, wantAt)
		}
	}

	if early := start - from; early < 0 || early > time.Duration(leading)*pictureInterval {
		t.Errorf("got a segment from %v, want one from its first picture at %v", from, start)
	}

	for _, f := range recorded.live {
		if len(f.Pictures) == 0 {
			continue
		}
		place := int((f.PTS - start).Round(pictureInterval) / pictureInterval)
		if got, want := (first+place)%loopLength, numberOf(t, f); got != want {
			t.Fatalf("got picture %d at the PTS %v of the recording, want %d as in the live frame", got, f.PTS, want)
		}
	}
}

func numberOf(t *testing.T, f video.Frame) int {
	return videotest.Number(t, f.Pictures[0].Size, f.Pictures[0].Data)
}

func TestRecordingOfCameraWithBFramesHasEachPictureInItsPlace(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	plain, pyramid := videotest.BFrames{Count: 2}, videotest.BFrames{Count: 3, Pyramid: true}
	open := videotest.BFrames{Count: 4, Pyramid: true, OpenGOP: true}
	only, keyframes := video.Camera{RecordOnly: true}, video.Camera{Options: video.Options{Keyframes: true}}

	for name, c := range map[string]struct {
		quirks videotest.Quirks
		camera *video.Camera
	}{
		"H.264":               {videotest.Quirks{BFrames: plain, JoinsAt: new(0)}, new(video.Camera)},
		"H.265 pyramid":       {videotest.Quirks{BFrames: pyramid, JoinsAt: new(0), H265: true}, new(video.Camera)},
		"H.264 pyramid, only": {videotest.Quirks{BFrames: pyramid, JoinsAt: new(0)}, &only},
		"H.265, only, UDP":    {videotest.Quirks{BFrames: plain, JoinsAt: new(0), H265: true, RefuseTCP: 461}, &only},
		"keyframes":           {videotest.Quirks{BFrames: plain, JoinsAt: new(0)}, &keyframes},
		"before a keyframe":   {videotest.Quirks{BFrames: pyramid, JoinsAt: new(-1)}, new(video.Camera)},
		"after a keyframe":    {videotest.Quirks{BFrames: pyramid, JoinsAt: new(1), H265: true}, &only},
		"H.265 open GOP":      {videotest.Quirks{BFrames: open, JoinsAt: new(0), H265: true}, new(video.Camera)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := videotest.NewCameraWith(t, c.quirks, videotest.Spec{Frames: loopLength}, "")
			camera := recordCamera(t, server.URL(), *c.camera)

			recorded := camera.awaitTake(nil)
			camera.stop()
			leading := 0
			if c.quirks.BFrames.OpenGOP {
				leading = c.quirks.BFrames.Count
			}
			camera.checkVideo(recorded, leading)
		})
	}
}

func TestRecordingOfCameraWithBFramesResumesAndStampsLaterPackets(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	quirks := videotest.Quirks{BFrames: videotest.BFrames{Count: 3, Pyramid: true}, JoinsAt: new(0)}
	server := videotest.NewCameraWith(t, quirks, videotest.Spec{Frames: loopLength}, "")
	server.Unstamped.Store(1 << 30)
	camera := recordCamera(t, server.URL(), video.Camera{})

	before := camera.awaitTake(nil)
	server.Reboot(videotest.Spec{Frames: loopLength})
	after := camera.awaitTake(before.folder)

	camera.stop()
	for _, recorded := range []take{before, after} {
		recorded.live = nil // ffmpeg guesses the PTS of a live frame that has none
		camera.checkVideo(recorded, 0)
	}
}

func TestRecordingOfHTTPCameraStampsPacketsWithoutTimestamps(t *testing.T) {
	t.Parallel()
	clip := videotest.Spec{Name: "v.ts", Frames: loopLength, Args: []string{"-x264-params", "bframes=3:b-adapt=0"}}
	data, err := os.ReadFile(videotest.File(t, clip))
	check(t, err)

	// Both keyframes lose their timestamps, and so do a P-frame and a B-frame.
	frames := bytes.Split(data, []byte("\x00\x00\x01\xe0"))[1:]
	for _, i := range []int{0, 9, 19, keyframeEvery} {
		header := frames[i]
		header[3] = 0
		copy(header[5:], bytes.Repeat([]byte{0xff}, int(header[4])))
	}

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(data) }))
	defer server.Close()
	camera := recordCamera(t, server.URL, video.Camera{RecordOnly: true})

	// The video is over before a frame has a time, so the end of the connection is awaited.
	testkit.Until(t, "the connection has ended", testkit.Holds(func() bool {
		camera.mu.Lock()
		defer camera.mu.Unlock()
		return camera.failure != nil
	}))
	camera.stop()
	camera.checkVideo(camera.takes[0], 0)
}

func TestRecordingThatCannotBeWrittenIsReported(t *testing.T) {
	t.Parallel()
	r := New(Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	begun, err := r.Begin("gate", wire.IngestRecord{Instance: "archive"})
	check(t, err)

	begun.(video.WatchedRecording).Fail("Input/output error")
	begun.End()
	if got := r.Findings(); len(got) != 1 || !strings.Contains(got[0].What, "cannot write them: Input/output error") {
		t.Errorf("got the findings %v, want one with ffmpeg's reason", got)
	}
}
