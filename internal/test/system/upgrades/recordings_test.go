package upgrades

import (
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/picturetest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// storeRecordings records the video of a camera, and the frames of another source.
func storeRecordings(s *site) (read func()) {
	s.change("source map shots --node-tag kept --groups")
	s.change("ingestion set shots --record rows")
	s.await("group list", "recording-shots")
	for _, number := range []string{"1", "2", "3"} {
		s.run("frame put shots " + s.file(picturetest.JPEG(64, 64)) + " --frame " + number)
	}

	camera := videotest.NewCamera(s.T, videotest.Spec{Frames: 1500, FPS: 5}, "")
	s.change("source map gate --node-tag kept --groups")
	s.change("ingestion set gate --fps 1 --record rows --camera " + camera.URL())

	want := map[string]string{}
	for _, source := range []string{"shots", "gate"} {
		testkit.Eventually(s.T, func() (err error) {
			want[source], err = s.recorded(source)
			return err
		})
	}
	s.change("ingestion delete gate")
	camera.Stop()

	return func() {
		for source, pictures := range want {
			// The release has stored the open segment later.
			if got, err := s.recorded(source); err != nil || !strings.HasPrefix(got, pictures) {
				s.T.Errorf("%s: got the pictures\n%s%v\nwant those of the release first:\n%s", source, got, err, pictures)
			}
		}
	}
}

// recorded returns the checksum of each picture of a recording.
func (s *site) recorded(source string) (string, error) {
	clip := filepath.Join(s.T.TempDir(), "clip.mp4")
	if err := s.first.TryFramedb(s.T.Context(), "recording get "+source+" --from -1h "+clip, 0); err != nil {
		return "", err
	}

	out, err := agenttest.Output(exec.Command("ffmpeg", "-v", "error", "-i", clip, "-fps_mode", "passthrough", "-f", "framemd5", "-"))
	var sums strings.Builder
	for line := range strings.Lines(string(out)) {
		if !strings.HasPrefix(line, "#") {
			sums.WriteString(line[strings.LastIndex(line, " ")+1:])
		}
	}
	return sums.String(), err
}
