// Package video decodes files, streams and cameras into frames. It runs ffmpeg 5.1 or later as a
// child process; see DESIGN.md.
package video

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Options select the frames and pictures of a video. The zero value gives each frame as one JPEG.
type Options struct {
	// FFmpeg names the program. The default is "ffmpeg" in PATH.
	FFmpeg string
	// FPS keeps at most one frame in each 1/FPS seconds. 0 keeps all.
	FPS float64
	// Sizes lists the pictures of each frame, such as "640x360". They are stretched to fit. The
	// default is the size of the video's first picture.
	Sizes  []string
	Pixels wire.Pixels
	// Alloc provides the memory that a picture of n bytes is read into. It is called
	// concurrently. If it returns nil, the frame is dropped. The default is the heap.
	Alloc func(size string, n int) Buffer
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
	// PTS is the position in the video, and Ticks is the same in 1/90000 s. Both always grow.
	PTS   time.Duration
	Ticks int64
	// Time is when the frame was captured. Only a Camera sets it.
	Time time.Time
	// Pictures has one element for each size. It is nil if Alloc refused one of them.
	Pictures []Picture

	arrival time.Time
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

// firstPipe is the descriptor of the timestamps. The pictures of each size follow.
const firstPipe = 3

// sizes returns one name for each picture of a frame. The empty name is the video's own size.
func (o *Options) sizes() []string {
	if len(o.Sizes) == 0 {
		return []string{""}
	}
	return o.Sizes
}

// outputs returns ffmpeg's arguments after the input. DESIGN.md gives their reasons.
func (o *Options) outputs() []string {
	sizes := o.sizes()
	graph := `[0:V:0]settb=1/90000,setpts='if(lte(PTS,PREV_OUTPTS),PREV_OUTPTS+1,PTS)',`
	if o.FPS > 0 {
		graph += fmt.Sprintf(`select='isnan(prev_selected_t)+not(eq(floor(t*%[1]s+0.001),floor(prev_selected_t*%[1]s+0.001)))',`, strconv.FormatFloat(o.FPS, 'f', -1, 64))
	}
	graph += fmt.Sprintf("split=%d[t]", len(sizes)+1)
	convert, encode := ":out_color_matrix=bt601:out_range=pc,format=yuvj420p", "-c:v mjpeg -q:v 5 -f mpjpeg"
	if o.Pixels == wire.PixelsBGR24 {
		convert, encode = ",format=bgr24", "-c:v rawvideo -avioflags direct -f rawvideo"
	}
	const common = "-fps_mode passthrough -enc_time_base 1:90000 -threads 1 -flush_packets 1"
	scalers, maps := "", fmt.Sprintf("-map [t] %s -c:v wrapped_avframe -f framecrc pipe:%d", common, firstPipe)
	for i, size := range sizes {
		to := "iw:ih"
		if size != "" {
			to = strings.Replace(size, "x", ":", 1)
		}
		graph += fmt.Sprintf("[in%d]", i)
		scalers += fmt.Sprintf(";[in%d]scale=%s%s[out%[1]d]", i, to, convert)
		maps += fmt.Sprintf(" -map [out%d] %s %s pipe:%d", i, common, encode, firstPipe+1+i)
	}
	return append([]string{"-filter_complex_threads", "1", "-filter_complex", graph + scalers}, strings.Fields(maps)...)
}
