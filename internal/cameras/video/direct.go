package video

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
)

// errNoDirectRead is returned when pixels cannot be copied out of ffmpeg's memory, or the copy
// cannot be proved right. The caller then starts again without Options.DirectRead.
var errNoDirectRead = errors.New("ffmpeg's memory cannot be read")

// pieceSize is the most that ffmpeg writes at once to a pipe of heads. A head takes three writes.
// Its length is a multiple of 8 and this is odd, so a shorter piece ends it.
const pieceSize = 199

// The major versions of libavformat that the tests cover: those of ffmpeg 5 to 9.
const (
	oldestDirect = 59
	newestDirect = 63
)

// formatBGR24 is libavutil's AV_PIX_FMT_BGR24.
const formatBGR24 = 3

// frameHead is the beginning of libavutil's AVFrame on a machine with 64 bits.
type frameHead struct {
	Planes        [8]uint64
	Strides       [8]int32 // negative if the rows lie from the bottom up
	Self          uint64   // extended_data, which points to Planes
	Width, Height int32
	_             int32
	Format        int32
}

// span is a range of another process's memory.
type span struct {
	address uint64
	length  int
}

// parseHead returns the head in a first piece, if it describes raw pixels of that size.
func parseHead(piece []byte, width, height int) (h frameHead, err error) {
	if _, err := binary.Decode(piece, binary.NativeEndian, &h); err != nil || len(piece) != pieceSize {
		return h, fmt.Errorf("a frame begins with a write of %d bytes", len(piece))
	}

	stride := int64(h.Strides[0])
	if int(h.Width) != width || int(h.Height) != height || h.Format != formatBGR24 || max(stride, -stride) < 3*int64(width) {
		return h, fmt.Errorf("a frame has the size %dx%d, the format %d and the stride %d", h.Width, h.Height, h.Format, stride)
	}
	return h, nil
}

// rows returns where the pixels lie, without the padding of their rows.
func (h *frameHead) rows() []span {
	length, stride := 3*int(h.Width), int64(h.Strides[0])
	if stride == int64(length) {
		return []span{{h.Planes[0], length * int(h.Height)}}
	}

	rows := make([]span, h.Height)
	for i := range rows {
		rows[i] = span{h.Planes[0] + uint64(int64(i)*stride), length}
	}
	return rows
}

// checkDirectVersion reads the first line of the format framecrc, and refuses an untested version.
func checkDirectVersion(r *bufio.Reader) error {
	line, err := readLine(r)
	if err != nil {
		return err
	}

	var major int
	if _, err := fmt.Sscanf(line, "#software: Lavf%d.", &major); err != nil || major < oldestDirect || major > newestDirect {
		return fmt.Errorf("%w: only its versions 5 to 9 are tested", errNoDirectRead)
	}
	return nil
}

// directReader copies the pictures of one output out of ffmpeg's memory. ffmpeg keeps a picture
// until it has written the last piece of its head, and the pipe holds only one piece.
type directReader struct {
	heads *os.File
	pid   int

	first, other [pieceSize + 1]byte // the extra byte reveals a longer write
}

// readPicture reads the next picture. Its Buffer is nil if alloc refused, and then nothing is copied.
//
// Errors: io.EOF; errNoDirectRead.
func (r *directReader) readPicture(size string, alloc allocator) (Picture, error) {
	n, err := r.heads.Read(r.first[:])
	if err != nil {
		return Picture{}, err
	}

	width, height := dimensions(size)
	head, err := parseHead(r.first[:n], width, height)
	if err != nil {
		return Picture{}, fmt.Errorf("%w: %v", errNoDirectRead, err)
	}

	buffer := alloc(size, 3*width*height)
	if buffer == nil {
		_, err = r.finishHead()
		return Picture{}, err
	}

	p := Picture{Size: size, Data: buffer.Bytes()[:3*width*height], Buffer: buffer}
	if err := r.copyHeld(p.Data, &head); err != nil {
		buffer.Release()
		return Picture{}, err
	}
	return p, nil
}

// copyHeld copies a picture, lets ffmpeg go on, and proves that ffmpeg has held the picture so far.
func (r *directReader) copyHeld(to []byte, head *frameHead) error {
	copyErr := r.copyPixels(to, head)
	written, pipeErr := unreadBytes(r.heads)

	// A copy also fails if ffmpeg was killed. That is an ordinary end, so it is reported first.
	rest, err := r.finishHead()
	if err != nil {
		return err
	}

	if err := errors.Join(copyErr, pipeErr); err != nil {
		return fmt.Errorf("%w: %v", errNoDirectRead, err)
	}
	if written >= rest {
		return fmt.Errorf("%w: it does not wait for the copy", errNoDirectRead)
	}
	return nil
}

// copyPixels copies from the child if that has the head itself, which a wrapper script has not.
func (r *directReader) copyPixels(to []byte, head *frameHead) error {
	found := r.other[:pieceSize]
	err := readMemory(r.pid, found, []span{{head.Self, pieceSize}})
	if errors.Is(err, os.ErrPermission) || errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	if err != nil || !bytes.Equal(found, r.first[:pieceSize]) {
		return errors.New("the frames are in another process; a wrapper script must start ffmpeg with exec")
	}

	return readMemory(r.pid, to, head.rows())
}

// finishHead reads the pieces after the first, and returns their length.
func (r *directReader) finishHead() (length int, err error) {
	for {
		n, err := r.heads.Read(r.other[:])
		length += n

		switch {
		case err != nil || n < pieceSize:
			return length, err
		case n > pieceSize:
			return 0, fmt.Errorf("%w: its pipe joins writes", errNoDirectRead)
		}
	}
}
