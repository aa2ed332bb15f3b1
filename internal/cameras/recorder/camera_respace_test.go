package recorder

import (
	"bytes"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// The camera stamps 25 pictures a second, and sends 5.
func TestSegmentWithAWrongRateIsSpreadOverItsTrueTime(t *testing.T) {
	t.Parallel()
	const pictures, interval, lag = 26, 200 * time.Millisecond, time.Second
	args := []string{"-x264-params", "bframes=3:b-adapt=0", "-output_ts_offset", "10", "-mpegts_copyts", "1"}
	data, err := os.ReadFile(videotest.File(t, videotest.Spec{Name: "v.ts", Frames: pictures, Args: args}))
	check(t, err)

	r := New(Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	begun, err := r.Begin("gate", wire.IngestRecord{Instance: "archive"})
	check(t, err)

	first := time.Now().Add(-time.Minute).Truncate(time.Second)
	last, path := first.Add((pictures-1)*interval), filepath.Join(begun.Dir(), "000000.ts")
	check(t, os.WriteFile(path, data, 0o600))
	check(t, os.Chtimes(path, time.Time{}, last.Add(lag)))
	begun.Clock(10*90_000, first)
	begun.Clock(11*90_000, last)
	begun.(video.RetimedRecording).Respace(lag)
	begun.End()

	file, err := os.Open(r.waiting[0].path)
	check(t, err)
	defer file.Close()
	content, body, err := r.waiting[0].scan(file)
	check(t, err)
	if !content.From.Equal(first) || !content.To.Equal(last.Add(interval)) {
		t.Errorf("got the period %v, want one from %v to the picture of %v", content.Period, first, last)
	}

	stored, err := io.ReadAll(io.NewSectionReader(body, 0, content.Bytes))
	check(t, err)
	d, err := video.DecodeStream(t.Context(), bytes.NewReader(stored), "mpegts", video.Options{Pixels: wire.PixelsBGR24})
	check(t, err)
	defer d.Close()

	for n := range pictures {
		f, err := d.Next()
		check(t, err)
		if got, want := f.Ticks-content.PTS, int64(n)*90_000/5; numberOf(t, f) != n || got != want {
			t.Fatalf("got picture %d after %d ticks, want %d after %d", numberOf(t, f), got, n, want)
		}
	}
}
