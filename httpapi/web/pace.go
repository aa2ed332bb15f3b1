package web

import (
	"io"
	"net/http"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

// Frames in transit and large buffered responses use shared memory budgets, so a transfer
// must average at least FrameRate after an initial FrameGrace. That allows 138 s for a
// frame of wire.MaxFrame.
const (
	FrameGrace = 10 * time.Second
	FrameRate  = 512 << 10 // bytes a second
	// framePiece is the size of the first reservation and of each write.
	framePiece = 64 << 10
)

// transferDeadline returns the deadline for the next byte of a transfer. moved is the number of bytes
// transferred since start.
func transferDeadline(start time.Time, moved int) time.Time {
	return start.Add(FrameGrace + time.Duration(moved)*time.Second/FrameRate)
}

// ReadFrame reads a frame from the body. It reserves and allocates memory as bytes arrive,
// so a Content-Length alone costs one framePiece. reserved keeps the reservation, even after
// an error.
//
// Errors: ErrTooLarge, ErrOverloaded, CodeMalformed (too slow or truncated).
func ReadFrame(c *gin.Context, reserved *share) ([]byte, error) {
	size := c.Request.ContentLength
	if size > wire.MaxFrame {
		return nil, TooLarge(wire.MaxFrame)
	}
	limit := size
	if size < 0 {
		limit = wire.MaxFrame + 1 // one more byte, to detect an oversized frame
	}
	body := http.MaxBytesReader(Unwrap(c.Writer), c.Request.Body, wire.MaxFrame)
	rc, start := http.NewResponseController(Unwrap(c.Writer)), time.Now()
	var b []byte
	for int64(len(b)) != size {
		if len(b) == cap(b) {
			room := min(max(framePiece, 2*int64(cap(b))), limit)
			if err := reserved.Resize(room); err != nil {
				return nil, err
			}
			b = append(make([]byte, 0, room), b...)
		}
		rc.SetReadDeadline(transferDeadline(start, len(b)))
		n, err := body.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		if err == io.EOF && (size < 0 || int64(len(b)) == size) {
			break
		}
		if err != nil {
			return nil, BodyError(err)
		}
	}
	return b, nil
}

// writePaced sends a body and disconnects a client that reads too slowly.
func writePaced(c *gin.Context, b []byte) {
	rc, start := http.NewResponseController(Unwrap(c.Writer)), time.Now()
	for sent := 0; sent < len(b); {
		rc.SetWriteDeadline(transferDeadline(start, sent))
		n, err := c.Writer.Write(b[sent:min(sent+framePiece, len(b))])
		if err != nil {
			return // the client has disconnected
		}
		sent += n
	}
}
