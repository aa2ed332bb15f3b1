package recording

import (
	"bytes"
	"io"
	"os"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// withMarks returns a copy of a video in which some frames are marked as having come without a PTS.
func withMarks(video []byte, frames ...int) []byte {
	marked, n := slices.Clone(video), 0
	for data := range slices.Chunk(marked, packetSize) {
		if pts, dts := (*packet)(data).stamps(); pts != nil {
			if slices.Contains(frames, n) {
				writeStamp(pts, readStamp(dts)+1)
			}
			n++
		}
	}
	return marked
}

// fromSecondKeyframe returns a video without its first group of pictures. It keeps the tables.
func fromSecondKeyframe(video []byte) (rest []byte) {
	keyframes := 0
	for data := range slices.Chunk(video, packetSize) {
		if (*packet)(data).isKeyframe() {
			keyframes++
		}
		if keyframes != 1 {
			rest = append(rest, data...)
		}
	}
	return rest
}

func TestStampVideoRestoresTimestampsOfMarkedFrames(t *testing.T) {
	t.Parallel()
	const x264, x265 = "bframes=4:b-adapt=0", "log-level=none:pools=none:scenecut=0:rc-lookahead=10:bframes=4:b-adapt=0"
	for name, args := range map[string][]string{
		"H.264":          {"-x264-params", x264},
		"H.264 open GOP": {"-x264-params", x264 + ":open-gop=1"},
		"H.265":          {"-c:v", "libx265", "-x265-params", x265 + ":open-gop=0"},
		"H.265 open GOP": {"-c:v", "libx265", "-x265-params", x265 + ":open-gop=1"},
	} {
		spec := videotest.Spec{Name: "v.ts", Args: append(args, "-g", "15")}
		want := fromSecondKeyframe(must(os.ReadFile(videotest.File(t, spec)))(t))

		stamped := must(StampVideo(bytes.NewReader(withMarks(want, 0, 6, 15))))(t)
		if err := iotest.TestReader(io.NewSectionReader(stamped, 0, int64(len(want))), want); err != nil {
			t.Errorf("%s: got other bytes than the encoder's: %.100v", name, err)
		}
	}
}
