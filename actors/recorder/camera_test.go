package recorder

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/recording"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/internal/testkit/videotest"
	"github.com/framedb/framedb/internal/video"
)

// numbersIn returns the numbers of the pictures in a segment.
func numbersIn(t *testing.T, data []byte) (numbers []int) {
	d, err := video.DecodeStream(t.Context(), bytes.NewReader(data), "mpegts", video.Options{Pixels: wire.PixelsBGR24})
	check(t, err)
	defer d.Close()

	for f, err := d.Next(); err == nil; f, err = d.Next() {
		numbers = append(numbers, videotest.Number(t, f.Pictures[0].Size, f.Pictures[0].Data))
	}
	return numbers
}

func TestRecordingOfSlowDecoderContinuesInSecondConnection(t *testing.T) {
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{FPS: 10, Frames: 1800}, "")
	address, err := (&wire.IngestCamera{URL: server.URL()}).Address()
	check(t, err)

	// The decoder is held back to half the camera's rate. The recorder does not run, so all stays on its disk.
	r := New(Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	var recordings atomic.Int64
	camera := video.Camera{
		Address: address, Deliver: func(video.Frame, string) {}, Failed: func(*video.Failure) {},
		Options: video.Options{Pixels: wire.PixelsBGR24, DirectRead: true, Sizes: []string{"640x360"}, Skip: func() bool {
			<-time.After(200 * time.Millisecond)
			return true
		}},
		Record: func() video.Recording {
			recordings.Add(1)
			begun, _ := r.Begin("gate", wire.IngestRecord{Instance: "archive"})
			return begun
		},
	}

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { camera.Run(ctx) })

	polltest.Until(t, "the decoder has a third connection, without a recording", polltest.Holds(func() bool {
		r.measure()
		return server.Plays.Load() >= 3 && recordings.Load() == 2
	}))
	stop()
	running.Wait()

	var previous recording.Segment
	last, folders := -1, map[*folder]bool{}
	for _, s := range r.waiting {
		data, err := os.ReadFile(s.path)
		check(t, err)
		if len(data) == 0 {
			continue
		}

		content, err := recording.ScanVideo(bytes.NewReader(data), s.zero, s.written)
		check(t, err)
		numbers := numbersIn(t, data)
		if last >= 0 && numbers[0] != last+1 {
			t.Errorf("got picture %d after %d, want each once", numbers[0], last)
		}
		if last >= 0 && !content.From.After(previous.From) {
			t.Errorf("got a segment from %v after one from %v", content.From, previous.From)
		}
		previous, last, folders[s.folder] = content, numbers[len(numbers)-1], true
	}
	if len(folders) != 2 {
		t.Errorf("got the video of %d connections, want 2", len(folders))
	}
}
