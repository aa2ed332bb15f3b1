// Package video decodes files, streams and cameras into frames. It runs ffmpeg 5.1 or later as a
// child process; see DESIGN.md.
package video

import (
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Options select the frames and pictures of a video. The zero value gives each frame as one JPEG.
type Options struct {
	// FFmpeg names the program. The default is "ffmpeg" in PATH.
	FFmpeg string
	// FPS keeps at most one frame in each 1/FPS seconds. 0 keeps all.
	FPS float64
	// Keyframes keeps only keyframes, and decodes no others.
	Keyframes bool
	// Rotate turns the video clockwise before it is scaled: 0, 90, 180 or 270 degrees.
	Rotate int
	// Sizes lists the pictures of each frame, such as "640x360". The default is the size of the
	// video's first picture, after Rotate.
	Sizes  []string
	Fit    wire.Fit
	Pixels wire.Pixels
	// HWAccel is ffmpeg's name of an accelerator for decoding, or "auto". The default is none.
	HWAccel string
	// DirectRead copies raw pixels straight out of ffmpeg's memory, which saves three copies. Where
	// that fails, a Camera or a File goes on without it. A Camera calls CheckDirectRead itself.
	DirectRead bool
	// Alloc provides the memory that a picture of n bytes is read into. It is called
	// concurrently. If it returns nil, the frame is dropped. The default is the heap.
	Alloc func(size string, n int) Buffer
	// Skip is asked once for each frame, before its pictures are read, and must not block. If it
	// returns true, they are not read. It may be nil.
	Skip func() bool
}

// Buffer is the memory of one picture.
type Buffer interface {
	Bytes() []byte
	Release()
}

type heapBuffer []byte

func (b heapBuffer) Bytes() []byte { return b }
func (heapBuffer) Release()        {}

// Frame is one decoded frame. Its receiver owns the buffers.
type Frame struct {
	// Index counts the frames of a Decoder from 0.
	Index int64
	// Number is the number of a frame in its file, from 0, whichever frames are selected. It may be NoNumber.
	Number int64
	// PTS is the position in the video, and Ticks is the same in 1/90000 s. Both always grow.
	PTS   time.Duration
	Ticks int64
	// Time is when the frame was captured. Only a Camera sets it.
	Time time.Time
	// Pictures has one element for each size. It is nil if Alloc refused one of them.
	Pictures []Picture
	// Skipped says that the frame has no Pictures because of Options.Skip.
	Skipped bool
	// Unpadded is the video's size in square pixels, after Rotate. It is set only if the Pictures are padded.
	Unpadded string
	// Damaged says that the frame has no Pictures because they would be wrong. Errors counts the
	// frames with decoding errors since the previous Frame. Only a Camera sets them.
	Damaged bool
	Errors  int
	// Late says that the frame has no Pictures because decoding is too slow. Missed counts the frames
	// since the previous Frame that were not decoded for that reason. Only a Camera sets them and Effort.
	Late   bool
	Missed int
	Effort Effort
	// First says that a Camera has delivered no earlier frame on this connection.
	First bool
	// FromJPEG says that a Camera got the frame as a JPEG.
	FromJPEG bool
	// Fallback is why a Camera has given up Options.DirectRead, or nil.
	Fallback error

	arrival time.Time
	mark    mark
}

// Picture is one size of a frame.
type Picture struct {
	Size   string
	Data   []byte
	Buffer Buffer // holds Data
}

// Release releases the buffers of all pictures.
func (f *Frame) Release() {
	for _, p := range f.Pictures {
		if p.Buffer != nil {
			p.Buffer.Release()
		}
	}
	f.Pictures = nil
}

// ticksPerSecond is the time base of MPEG, and of all our outputs.
const ticksPerSecond = 90000

func ticksToDuration(ticks int64) time.Duration {
	return time.Duration(ticks/ticksPerSecond)*time.Second + time.Duration(ticks%ticksPerSecond)*time.Second/ticksPerSecond
}

// allocator returns the memory of a picture, or nil to drop it.
type allocator func(size string, n int) Buffer

// alloc is Alloc or its default.
func (o *Options) alloc(size string, n int) Buffer {
	if o.Alloc == nil {
		return make(heapBuffer, n)
	}
	return o.Alloc(size, n)
}

func (o *Options) readsDirectly() bool { return o.DirectRead && o.Pixels == wire.PixelsBGR24 }

// sizes returns one name for each picture of a frame. The empty name is the video's own size.
func (o *Options) sizes() []string {
	if len(o.Sizes) == 0 {
		return []string{""}
	}
	return o.Sizes
}
