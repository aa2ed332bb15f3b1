package video

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// errMalformed is returned when a pipe does not have the format that ffmpeg was asked for.
var errMalformed = errors.New("ffmpeg's output is malformed")

// smallRead is the size of the buffer before a pipe of pictures. Longer reads are for pixels.
const smallRead = 4096

// maxPicture is the limit of a frame's size.
const maxPicture = 3 * wire.MaxVideoPixels

// readLine returns the next line without its end. A line that is cut off counts as io.EOF.
func readLine(r *bufio.Reader) (string, error) {
	line, err := r.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		err = errMalformed
	}
	return strings.TrimRight(string(line), "\r\n"), err
}

// readDimensions reads the header of the format framecrc up to the size of the pictures.
func readDimensions(r *bufio.Reader) (string, error) {
	for {
		line, err := readLine(r)
		if err != nil {
			return "", err
		}
		if size, found := strings.CutPrefix(line, "#dimensions 0: "); found && wire.IsSize(size) {
			return size, nil
		}
		if !strings.HasPrefix(line, "#") {
			return "", fmt.Errorf("%w: it names no size", errMalformed)
		}
	}
}

// readShownSize reads the line after the dimensions, and returns that size in square pixels.
func readShownSize(r *bufio.Reader, size string) (string, error) {
	line, err := readLine(r)
	if err != nil {
		return "", err
	}

	var across, down int
	if _, err := fmt.Sscanf(line, "#sar 0: %d/%d", &across, &down); err != nil {
		return "", fmt.Errorf("%w: it names no aspect ratio", errMalformed)
	}
	if across <= 0 || down <= 0 { // the video does not say
		return size, nil
	}

	width, height := dimensions(size)
	return fmt.Sprintf("%dx%d", max(1, (width*across+down/2)/down), height), nil
}

// packet is a line of the format framecrc. Its times are in the stream's time base.
type packet struct {
	stream, dts, pts, duration, size int64
	checksum                         string
	key                              bool
	discarded                        bool // an edit list hides it
}

func parsePacket(line string) (p packet, err error) {
	fields := strings.SplitN(line, ",", 6) // stream, DTS, PTS, duration, size, the rest
	if len(fields) < 6 {
		return p, errMalformed
	}
	for at, to := range []*int64{&p.stream, &p.dts, &p.pts, &p.duration, &p.size} {
		if *to, err = strconv.ParseInt(strings.TrimSpace(fields[at]), 10, 64); err != nil {
			return packet{}, errMalformed
		}
	}
	p.checksum, _, _ = strings.Cut(fields[5], ",")
	flags := 1 // they are left out if they say only that it is a keyframe
	if _, text, found := strings.Cut(fields[5], "F=0x"); found {
		_, _ = fmt.Sscanf(text, "%x", &flags)
	}
	p.key, p.discarded = flags&1 != 0, flags&4 != 0
	return p, nil
}

// readPacket returns the next packet or frame in the format framecrc.
func readPacket(r *bufio.Reader) (packet, error) {
	for {
		line, err := readLine(r)
		if err != nil {
			return packet{}, err
		}
		if !strings.HasPrefix(line, "#") {
			return parsePacket(line)
		}
	}
}

// readTicks returns the PTS of the next frame in the format framecrc.
func readTicks(r *bufio.Reader) (int64, error) {
	p, err := readPacket(r)
	return p.pts, err
}

// readPartLength reads the head of the next part in the format mpjpeg.
func readPartLength(r *bufio.Reader) (n int, err error) {
	for {
		line, err := readLine(r)
		if err != nil || line == "" && n > 0 {
			return n, err
		}
		if text, found := strings.CutPrefix(line, "Content-length: "); found {
			if n, err = strconv.Atoi(text); err != nil || n < 1 || n > maxPicture {
				return 0, fmt.Errorf("%w: a picture has %q bytes", errMalformed, text)
			}
		}
	}
}

// discard reads n bytes. bufio's Discard would make a system call for each smallRead of them.
func discard(r io.Reader, n int) error {
	scratch := make([]byte, min(n, 128<<10))
	for ; n > 0; n -= len(scratch) {
		if _, err := io.ReadFull(r, scratch[:min(n, len(scratch))]); err != nil {
			return err
		}
	}
	return nil
}

// readPicture reads the next picture of a size. Its Buffer is nil if alloc refused.
func (o *Options) readPicture(r *bufio.Reader, size string, alloc allocator) (p Picture, err error) {
	var n int
	if o.Pixels == wire.PixelsBGR24 {
		width, height := dimensions(size)
		n = 3 * width * height
		_, err = r.Peek(1) // hold no memory while nothing comes
	} else {
		n, err = readPartLength(r)
	}
	if err != nil {
		return p, err
	}
	if p.Buffer = alloc(size, n); p.Buffer == nil {
		return p, discard(r, n)
	}
	p.Size, p.Data = size, p.Buffer.Bytes()[:n]
	if _, err = io.ReadFull(r, p.Data); err != nil {
		p.Buffer.Release()
		return Picture{}, err
	}
	return p, nil
}
