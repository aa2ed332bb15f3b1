package rawjpeg

import "github.com/framedb/framedb/client/wire"

// shape is the pixel format and the size of raw pictures.
type shape struct {
	format        string
	width, height int
}

// length returns the bytes of one picture without padding, or 0 if it cannot be encoded.
// The formats are those that the Python package reads.
func (s shape) length() int {
	if min(s.width, s.height) < 1 || max(s.width, s.height) > wire.MaxVideoSide {
		return 0
	}

	pixels := s.width * s.height
	halfWidth, halfHeight := (s.width+1)/2, (s.height+1)/2
	switch s.format {
	case "gray":
		return pixels
	case "gray10le", "gray12le", "gray16le", "gray16be":
		return 2 * pixels
	case "bgr24", "rgb24", "yuv444p", "yuvj444p":
		return 3 * pixels
	case "bgra", "rgba", "argb", "abgr", "bgr0", "rgb0", "0rgb", "0bgr":
		return 4 * pixels
	case "bgr48le", "rgb48le":
		return 6 * pixels
	case "yuv420p", "yuvj420p", "nv12", "nv21":
		return pixels + 2*halfWidth*halfHeight
	case "yuv422p", "yuvj422p":
		return pixels + 2*halfWidth*s.height
	case "yuyv422", "uyvy422":
		return 4 * halfWidth * s.height
	}
	return 0
}
