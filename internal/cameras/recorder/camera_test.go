package recorder

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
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
	testkit.Slow(t)
	t.Parallel()
	reordered := videotest.Quirks{BFrames: videotest.BFrames{Count: 2}, JoinsAt: new(0)}
	for name, quirks := range map[string]videotest.Quirks{"in order": {}, "B-frames": reordered} {
		t.Run(name, func(t *testing.T) { testSecondConnection(t, quirks) })
	}
}

func testSecondConnection(t *testing.T, quirks videotest.Quirks) {
	t.Parallel()
	server := videotest.NewCameraWith(t, quirks, videotest.Spec{FPS: 10, Frames: 1800}, "")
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

	testkit.Until(t, "the decoder has a third connection, without a recording", testkit.Holds(func() bool {
		r.measure()
		return server.Plays.Load() >= 3 && recordings.Load() == 2
	}))
	stop()
	running.Wait()

	pieces, folders := piecesOf(t, r)
	for i := 1; i < len(pieces); i++ {
		previous, next := pieces[i-1], pieces[i]
		if last := previous.numbers[len(previous.numbers)-1]; next.numbers[0] != last+1 {
			t.Errorf("got picture %d after %d, want each once", next.numbers[0], last)
		}
		if !next.from.After(previous.from) {
			t.Errorf("got picture %d at %v, want it after picture %d at %v", next.numbers[0], next.from, previous.numbers[0], previous.from)
		}
	}
	if folders != 2 {
		t.Errorf("got the video of %d connections, want 2", folders)
	}
}

// piece is the content of a segment.
type piece struct {
	from    time.Time
	numbers []int
}

// piecesOf returns the waiting segments that have pictures, and the number of their folders. It sorts
// them by their pictures, because a second connection can close a segment while the first still catches up.
func piecesOf(t *testing.T, r *Recorder) (pieces []piece, folders int) {
	seen := map[*folder]bool{}
	for _, s := range r.waiting {
		file, err := os.Open(s.path)
		check(t, err)
		defer file.Close()

		// With B-frames, a connection's first timestamp is 5 s early until the upload's scan replaces it.
		content, stamped, err := s.scan(file)
		if errors.Is(err, recording.ErrEmpty) {
			continue
		}
		check(t, err)

		data, err := io.ReadAll(io.NewSectionReader(stamped, 0, content.Bytes))
		check(t, err)

		pieces, seen[s.folder] = append(pieces, piece{content.From, numbersIn(t, data)}), true
	}

	slices.SortFunc(pieces, func(a, b piece) int { return a.numbers[0] - b.numbers[0] })
	return pieces, len(seen)
}

func TestHeldSegmentsStayOpen(t *testing.T) {
	t.Parallel()
	r := New(Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	begun, err := r.Begin("gate", wire.IngestRecord{Instance: "archive"})
	check(t, err)

	begun.Clock(0, time.Now())
	for _, name := range []string{"000000.ts", "000001.ts"} {
		check(t, os.WriteFile(filepath.Join(begun.Dir(), name), nil, 0o600))
	}

	for want, isHeld := range []bool{true, false} {
		begun.(video.SharedRecording).Hold(isHeld)
		r.measure()
		if got := len(r.waiting); got != want {
			t.Errorf("held: %t: got %d closed segments, want %d", isHeld, got, want)
		}
	}
}
