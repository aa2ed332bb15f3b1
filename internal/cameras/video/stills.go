package video

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Still is a single picture on its way into ffmpeg.
type Still struct {
	// Format is ffmpeg's name, such as "jpeg" or "bgr24". Raw pixels also need their Size.
	Format, Size string
	Data         []byte
	PTS          time.Duration
}

// stillFormat says how ffmpeg reads a format. Only raw pixels have a tag and bits per pixel.
type stillFormat struct {
	decoder, tag string
	bits         int
}

func formatNamed(name string) (stillFormat, bool) {
	const raw = "rawvideo"
	f, found := map[string]stillFormat{
		"jpeg": {decoder: "mjpeg"}, "png": {decoder: "png"}, "webp": {decoder: "webp"}, "bmp": {decoder: "bmp"}, "tiff": {decoder: "tiff"},
		"bgr24": {raw, "BGR\x18", 24}, "rgb24": {raw, "RGB\x18", 24}, "bgra": {raw, "BGRA", 32}, "rgba": {raw, "RGBA", 32},
		"gray": {raw, "Y800", 8}, "nv12": {raw, "NV12", 12}, "yuv420p": {raw, "I420", 12}, "yuyv422": {raw, "YUY2", 16},
	}[name]
	return f, found
}

// Encoding is the same for all stills that one stream can hold: the format, and for raw pixels
// also the size.
func (s Still) Encoding() string {
	if f, _ := formatNamed(s.Format); f.bits > 0 {
		return s.Format + " " + s.Size
	}
	return s.Format
}

func formatOf(encoding string) (stillFormat, error) {
	name, _, _ := strings.Cut(encoding, " ")
	f, found := formatNamed(name)
	if !found {
		return f, wire.Errorf(wire.CodeConflict, "frames of the format %.50q are not pictures that can be converted: replay them as they are", name)
	}
	return f, nil
}

func stillInput(encoding string) ([]string, error) {
	f, err := formatOf(encoding)
	return []string{"-protocol_whitelist", "pipe", "-f", "ivf", "-c:v", f.decoder, "-i", "pipe:0"}, err
}

// StillWriter writes stills as IVF, the simplest container that has timestamps. Its integers
// are little endian:
//
//	header  "DKIF", version (2), 32 (2), tag (4), width (2), height (2), ticks per second (4), 1 (4), unused (8)
//	frame   length (4), PTS (8), data
type StillWriter struct {
	w        io.Writer
	encoding string
	begun    bool
}

// NewStillWriter returns a writer for stills of one encoding.
func NewStillWriter(w io.Writer, encoding string) *StillWriter {
	return &StillWriter{w: w, encoding: encoding}
}

// Write writes a still, whose PTS must be after the previous one.
//
// Errors: ErrConflict (it has another encoding, or is no picture), and those of the writer.
func (sw *StillWriter) Write(s Still) error {
	f, err := formatOf(s.Format)
	if err != nil {
		return err
	}
	var width, height uint16
	if f.bits > 0 {
		fmt.Sscanf(s.Size, "%dx%d", &width, &height) // after an error, the length cannot match
	}
	switch {
	case s.Encoding() != sw.encoding:
		return wire.Errorf(wire.CodeConflict, "the frames change from %q to %q, and one video cannot hold both: give a shorter period", sw.encoding, s.Encoding())
	case f.bits > 0 && 8*len(s.Data) != int(width)*int(height)*f.bits:
		return wire.Errorf(wire.CodeConflict, "a frame of %d bytes is not a picture of %q: replay it as it is", len(s.Data), sw.encoding)
	}
	le := binary.LittleEndian
	var head []byte
	if !sw.begun {
		head = fmt.Appendf(head, "DKIF\x00\x00\x20\x00%-4s", f.tag)
		head = le.AppendUint16(le.AppendUint16(head, width), height)
		head = le.AppendUint64(le.AppendUint32(le.AppendUint32(head, ticksPerSecond), 1), 0)
		sw.begun = true
	}
	head = le.AppendUint64(le.AppendUint32(head, uint32(len(s.Data))), uint64(s.PTS.Microseconds()*ticksPerSecond/1e6))
	if _, err = sw.w.Write(head); err == nil {
		_, err = sw.w.Write(s.Data)
	}
	return err
}

// DecodeStills decodes the output of a StillWriter. The caller must close the Decoder.
//
// Errors: ErrConflict (the encoding is no picture), and those of DecodeStream.
func DecodeStills(ctx context.Context, stills io.Reader, encoding string, opts Options) (*Decoder, error) {
	input, err := stillInput(encoding)
	if err != nil {
		return nil, err
	}
	return decodeStdin(ctx, stills, input, opts)
}
