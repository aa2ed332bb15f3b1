package rawjpeg

import "github.com/framedb/framedb/client/wire"

// shape is the pixel format and the size of raw pictures.
type shape struct {
	format        string
	width, height int
}

// length returns the bytes of one picture without padding, or 0 if it cannot be encoded.
func (s shape) length() int {
	if min(s.width, s.height) < 1 || max(s.width, s.height) > wire.MaxVideoSide {
		return 0
	}

	pixels := s.width * s.height
	halfWidth, halfHeight := (s.width+1)/2, (s.height+1)/2
	switch s.format {
	case "gray":
		return pixels
	case "gray16le":
		return 2 * pixels
	case "bgr24", "rgb24":
		return 3 * pixels
	case "bgra", "rgba":
		return 4 * pixels
	case "yuv420p", "nv12":
		return pixels + 2*halfWidth*halfHeight
	case "yuyv422":
		return 4 * halfWidth * s.height
	}
	return 0
}
