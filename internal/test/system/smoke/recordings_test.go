package smoke

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"testing"

	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestRecordingBecomesAClip(t *testing.T) {
	t.Parallel()
	p, database := agenttest.NewPipeline(t), mysqltest.Start(t)
	p.Framedb(fmt.Sprintf("storage create archive --external %s:%d", database.Host, database.Port), 0)
	p.Framedb("ingestion set cam-1 --record archive", 0)

	want := []int{0, 1, 2, 3, 4}
	file := videotest.File(t, videotest.Spec{Frames: len(want)})
	p.Framedb("ingest --source cam-1 --wait-for recording-cam-1 --start 2026-01-31T10:00:00Z "+file, 0)

	// An agent that stops uploads its open segment.
	p.MustStop()
	p.StartReady()
	clip := filepath.Join(t.TempDir(), "clip.mp4")
	p.AwaitOutput("recording get cam-1 --from 2026-01-31T10:00:00Z --to 2026-01-31T10:01:00Z "+clip, 0)

	if got := picturesIn(t, clip); !slices.Equal(got, want) {
		t.Errorf("got the pictures %v, want %v", got, want)
	}
}

// picturesIn returns the numbers that a video's pictures show.
func picturesIn(t *testing.T, path string) (numbers []int) {
	t.Helper()
	file, err := video.Probe(t.Context(), "", path)
	agenttest.Must(t, err)
	decoder, err := file.Decode(t.Context(), video.Options{})
	agenttest.Must(t, err)
	defer decoder.Close()

	for frame, err := decoder.Next(); err != io.EOF; frame, err = decoder.Next() {
		agenttest.Must(t, err)
		numbers = append(numbers, videotest.Number(t, "128x72", frame.Pictures[0].Data))
	}
	return numbers
}
