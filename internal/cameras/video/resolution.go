package video

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// An output of ffmpeg keeps its first resolution, and later pictures are squeezed into it. So a
// camera connects again when its resolution changes.

// sizeReport returns a filter that changes nothing, with its comma. Each time that ffmpeg builds
// the filters, it prints a warning with one number: 65536 times the width, plus the height, plus a
// half. It returns "" if the frames do not depend on the resolution.
func (p *plan) sizeReport() string {
	if !p.live || (len(p.Sizes) > 0 && p.Fit != wire.FitPad) {
		return ""
	}
	return "crop=w='iw+0*print(iw*65536+ih+0.5,24)':exact=1,"
}

// parseSizeReport returns the size in a message of that filter.
func parseSizeReport(line string) (size string, ok bool) {
	line, isHalf := strings.CutSuffix(line, ".500000")
	_, number, isWarning := strings.Cut(line, "[warning] ")
	if !isHalf || !isWarning {
		return "", false
	}

	n, err := strconv.ParseUint(number, 10, 32)
	return fmt.Sprintf("%dx%d", n>>16, n&0xffff), err == nil
}

// checkResolution returns a *Failure for a frame that ffmpeg has squeezed.
func (d *pipeline) checkResolution(f *Frame) error {
	if f.mark.size == "" || f.mark.size == d.size {
		return nil
	}
	return &Failure{wire.CauseResolution, fmt.Sprintf("from %s to %s", d.size, f.mark.size)}
}
