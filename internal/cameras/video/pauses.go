package video

import (
	"bufio"
	"io"
)

// ffmpeg removes each jump of the timestamps above longJump from MPEG-TS, MPEG-PS and Ogg. But a
// jump ahead is a pause, as a recorder leaves it between two motions.
const (
	longJump = 10 * ticksPerSecond
	// longestPause is in seconds. The clock of MPEG wraps after 26.5 hours, so a longer jump ahead
	// is rather one back.
	longestPause = "43200"
)

// pauseArgs returns the arguments that keep the pauses of a file.
func (r *fileReader) pauseArgs() []string {
	if r.closesPauses {
		return nil
	}
	return []string{"-dts_delta_threshold", longestPause}
}

// takesStrayForPause reports whether a long jump before f may be a wrong timestamp. ffmpeg would
// remove only the way back from it, and so shift all later frames.
func (r *fileReader) takesStrayForPause(f Frame) bool {
	if r.closesPauses || r.file.format != "mpegts" || !f.mark.afterJump {
		return false
	}
	return r.hasStray()
}

func (f File) hasStray() (found bool) {
	_ = f.read(func(data *io.SectionReader) error { // ffmpeg reports a file that cannot be read
		found = hasStrayInTS(bufio.NewReaderSize(data, 64<<10))
		return nil
	})
	return found
}

// hasStrayInTS reports whether the video's timestamps make a long jump, and return within a few frames.
func hasStrayInTS(r *bufio.Reader) bool {
	isNear := func(a, b int64) bool { return max(a-b, b-a) <= longJump }
	var believed int64
	video, strays := -1, 0

	for packet := range tsPackets(r) {
		ticks, ok := videoTimestamp(packet)
		id := int(packet[1]&0x1f)<<8 | int(packet[2])
		switch {
		case !ok || (video >= 0 && id != video):
		case strays > 0 && isNear(ticks, believed):
			return true
		case video < 0 || isNear(ticks, believed) || strays == confirmations:
			video, believed, strays = id, ticks, 0
		default:
			strays++
		}
	}
	return false
}
