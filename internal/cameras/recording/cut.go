package recording

import (
	"errors"
	"os"
)

// CutVideo truncates a file of ffmpeg's segment output before its first frame whose PTS is not
// before pts. If that is its first frame, the file is left empty.
func CutVideo(path string, pts int64) error {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer file.Close()

	length, hasFrames := int64(-1), false
	err = eachPacket(file, func(p *packet, offset int64) bool {
		switch shown, _ := p.stamps(); {
		case shown == nil:
		case ticksAfter(readStamp(shown), pts) < 0:
			hasFrames = true
		case hasFrames:
			length = offset
		default:
			length = 0
		}
		return length < 0
	})

	switch {
	case length >= 0:
		return file.Truncate(length)
	case errors.Is(err, errCutOff):
		return nil
	}
	return err
}
