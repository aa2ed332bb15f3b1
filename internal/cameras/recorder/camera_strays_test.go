package recorder

import (
	"errors"
	"io"
	"os"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestRecordingHasTrueTimesDespiteStraysAtItsStart(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()

	// ffmpeg counts from the first stray, so only the later two have a positive PTS.
	for name, quirks := range map[string]videotest.Quirks{
		"the first picture":  {JoinsAt: new(-4), Strays: []int{0, 5, 6}},
		"the second picture": {JoinsAt: new(-2), Strays: []int{1, 6, 7}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := videotest.NewCameraWith(t, quirks, videotest.Spec{FPS: 5, Frames: 1800}, "")
			c := recordCamera(t, server.URL(), video.Camera{RecordOnly: true})

			testkit.Until(t, "the connection after the jump lasts", testkit.Holds(func() bool {
				c.recorder.measure()

				c.mu.Lock()
				defer c.mu.Unlock()
				return len(c.takes) > 1 && len(c.takes[len(c.takes)-1].live) > 15
			}))
			c.stop()

			pictures := 0
			for _, s := range c.recorder.waiting {
				pictures += checkStart(t, s, server)
			}
			if pictures < 10 {
				t.Errorf("got %d recorded pictures, want those of the lasting connection", pictures)
			}
		})
	}
}

// checkStart checks the time that an upload would give a segment, and returns the number of its pictures.
// A busy machine makes times late, so only the present bounds them on that side.
func checkStart(t *testing.T, s *segment, server *videotest.Camera) int {
	const slack = 500 * time.Millisecond // ffmpeg guesses the timestamp of a first picture

	file, err := os.Open(s.path)
	check(t, err)
	defer file.Close()

	content, body, err := s.scan(file)
	if !errors.Is(err, recording.ErrEmpty) && !errors.Is(err, recording.ErrClockJump) {
		check(t, err)
	}
	if content.Frames == 0 {
		return 0
	}

	data, err := io.ReadAll(io.NewSectionReader(body, 0, content.Bytes))
	check(t, err)
	numbers := numbersIn(t, data)
	if len(numbers) == 0 {
		return 0
	}

	if captured := server.Captured(numbers[0]); content.From.Before(captured.Add(-slack)) || content.From.After(time.Now()) {
		t.Errorf("got picture %d at %v, want it at %v", numbers[0], content.From, captured)
	}
	return len(numbers)
}
