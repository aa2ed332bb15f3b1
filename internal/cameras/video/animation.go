package video

import (
	"bufio"
	"encoding/binary"
	"io"
)

// Animation returns "GIF", "PNG" or "WebP" if r begins with such a picture that has several frames,
// and else "". Probe reads the first two.
func Animation(r io.Reader) string {
	b := bufio.NewReader(r)
	start, _ := b.Peek(21)
	switch text := string(start); {
	case len(text) < 21:
	case text[:4] == "GIF8" && isAnimatedGIF(b):
		return "GIF"
	case text[:4] == "\x89PNG" && isAnimatedPNG(b):
		return "PNG"
	case text[:4] == "RIFF" && text[8:16] == "WEBPVP8X" && text[20]&2 != 0:
		return "WebP"
	}
	return ""
}

// isAnimatedGIF looks for a second image descriptor.
func isAnimatedGIF(r *bufio.Reader) bool {
	// skipTo returns the last of the next n bytes, or 0 at the end.
	skipTo := func(n int) int {
		_, _ = r.Discard(n - 1)
		b, _ := r.ReadByte()
		return int(b)
	}
	colors := func(flags int) int { return flags >> 7 * 3 << (flags&7 + 1) }
	for images, block := 0, skipTo(colors(skipTo(11))+3); ; block = skipTo(1) {
		switch block {
		case 0x21: // an extension, with its kind
			skipTo(1)
		case 0x2c: // an image: its place and flags, then its colors and its code size
			if images++; images > 1 {
				return true
			}
			skipTo(colors(skipTo(9)) + 1)
		default:
			return false
		}
		for n := skipTo(1); n > 0; {
			n = skipTo(n + 1)
		}
	}
}

// isAnimatedPNG looks for the chunk acTL, which precedes the pixels and counts the frames.
func isAnimatedPNG(r *bufio.Reader) bool {
	for skip := int64(8); ; {
		if _, err := io.CopyN(io.Discard, r, skip); err != nil {
			return false
		}
		chunk, err := r.Peek(12)
		if err != nil || string(chunk[4:8]) == "IDAT" {
			return false
		} else if string(chunk[4:8]) == "acTL" {
			return binary.BigEndian.Uint32(chunk[8:]) > 1
		}
		skip = 12 + int64(binary.BigEndian.Uint32(chunk))
	}
}
