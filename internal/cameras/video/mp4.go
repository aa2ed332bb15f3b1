package video

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"
)

// mp4Output writes fragments, because the usual index at the end of an MP4 needs a file.
func mp4Output(start time.Time) string {
	return " -metadata creation_time=" + start.UTC().Format(time.RFC3339) + " -movflags +frag_keyframe+empty_moov+default_base_moof -f mp4 pipe:1"
}

// CopyMP4 copies the video of an MPEG-TS into an MP4, without decoding it. start becomes its
// creation time. Players turn it clockwise by rotate degrees.
//
// Errors: those of Run.
func CopyMP4(ctx context.Context, program string, ts io.Reader, codec string, start time.Time, rotate int, mp4 io.Writer) error {
	args := "-protocol_whitelist pipe -f mpegts -i pipe:0 -map 0:V:0 -c copy"
	if codec == "hevc" {
		mp4 = &headerWriter{out: mp4, edit: tagAsHVC1}
	}
	if rotate != 0 {
		mp4 = &headerWriter{out: mp4, edit: func(header []byte) { setRotation(header, rotate) }}
	}
	return Run(ctx, program, ts, mp4, strings.Fields(args+mp4Output(start))...)
}

// EncodeMP4 encodes the output of a StillWriter as H.264 in an MP4. All pictures get the size
// of the first, rounded up to even numbers.
//
// Errors: ErrConflict (the encoding is no picture), and those of Run.
func EncodeMP4(ctx context.Context, program string, stills io.Reader, encoding string, start time.Time, mp4 io.Writer) error {
	input, err := stillInput(encoding)
	if err != nil {
		return err
	}
	const encode = "-vf scale=ceil(iw/2)*2:ceil(ih/2)*2:out_range=tv,format=yuv420p -colorspace bt470bg -fps_mode passthrough -enc_time_base 1:90000" +
		" -c:v libx264 -preset veryfast -crf 20 -g 50 -bf 0 -threads 1"
	return Run(ctx, program, stills, mp4, slices.Concat([]string{"-max_pixels", "67108864"}, input, strings.Fields(encode+mp4Output(start)))...)
}
