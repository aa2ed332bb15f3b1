package video

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
)

// encodeTimeout bounds the encoding of one picture, including ffmpeg's start.
const encodeTimeout = 30 * time.Second

// Encoder is an ffmpeg that turns raw pictures of one format and size into JPEGs, one at a time.
type Encoder struct {
	process *process
	in, out *os.File
	parts   *bufio.Reader
	began   bool
}

// StartEncoder starts ffmpeg. format is one of its pixel formats. Call Close.
//
// Errors: images.ErrNoFFmpeg.
func StartEncoder(program, format string, width, height int) (*Encoder, error) {
	stdin, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer stdin.Close()

	out, stdout, err := os.Pipe()
	if err != nil {
		in.Close()
		return nil, err
	}
	defer stdout.Close()

	// Probing and threads would each hold a picture back until the next one comes.
	size := fmt.Sprintf("%dx%d", width, height)
	args := strings.Fields(fmt.Sprintf("-nofind_stream_info -threads 1 -f rawvideo -pixel_format %s -video_size %s -i pipe:0 "+
		"-filter_threads 1 -vf %s -fps_mode passthrough -threads 1 -flush_packets 1 %s pipe:1", format, size, new(plan).conversion(size), jpegOutput))

	p := &process{program: program, args: append(quietArgs(), args...), stdin: stdin, stdout: stdout}
	if err := p.start(context.Background()); err != nil {
		closeAll([]*os.File{in, out})
		return nil, err
	}
	return &Encoder{process: p, in: in, out: out, parts: bufio.NewReader(out)}, nil
}

// Encode returns the JPEG of exactly one picture's pixels. After an error, only Close may be called.
func (e *Encoder) Encode(pixels []byte) ([]byte, error) {
	watchdog := time.AfterFunc(encodeTimeout, e.process.kill)
	defer watchdog.Stop()

	// ffmpeg looks for an ID3 tag in the first bytes of any input, and would skip pixels that look
	// like one. So the input begins with blank pictures.
	if !e.began {
		e.began = true
		const tagHeader = 10
		blanks := 1 + tagHeader/len(pixels)
		if _, err := e.exchange(make([]byte, blanks*len(pixels)), blanks); err != nil {
			return nil, err
		}
	}
	return e.exchange(pixels, 1)
}

// exchange writes the pixels of some pictures, and returns the JPEG of the last one.
func (e *Encoder) exchange(pixels []byte, pictures int) (jpeg []byte, err error) {
	if _, err := e.in.Write(pixels); err != nil {
		return nil, e.failure(err)
	}

	for range pictures {
		n, err := readPartLength(e.parts)
		if err != nil {
			return nil, e.failure(err)
		}

		jpeg = make([]byte, n)
		if _, err := io.ReadFull(e.parts, jpeg); err != nil {
			return nil, e.failure(err)
		}
	}
	return jpeg, nil
}

func (e *Encoder) failure(err error) error {
	e.Close()
	return fmt.Errorf("ffmpeg gave no JPEG (%v): %s", err, e.process.lastMessages())
}

// Close returns when ffmpeg is gone. It may be called again.
func (e *Encoder) Close() {
	e.process.kill()
	e.process.wait()
	closeAll([]*os.File{e.in, e.out})
}
