package httpapi

import (
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// Memory limits of one object transfer and of all together. They include the buffers of
// client/objects and the database driver's copies.
const (
	leastMemory       = 64 << 10
	downloadMemory    = 16 << 20
	maxUploadMemory   = 24 << 20
	maxTransferMemory = 384 << 20
	// maxObjectListings limits concurrent listings, which scan all keys of an in-memory
	// instance.
	maxObjectListings = 8
)

// uploadMemory returns the memory that an upload needs. A negative length means unknown.
func uploadMemory(length int64) int64 {
	if length < 0 || length > maxUploadMemory {
		return maxUploadMemory
	}
	return length + leastMemory
}

// An object transfer has no overall deadline, but a slow client ties up the shared memory
// budget. Each transfer therefore has a time allowance. Time spent waiting for the client
// is deducted, and every objectRate bytes transferred restore one second. A stalled
// transfer ends after objectPatience, while a transfer that sustains objectRate can run
// indefinitely. Waiting for the database does not count.
const (
	objectPatience = 60 * time.Second
	objectRate     = 64 << 10 // bytes per second
	// sendPiece is the size of one write.
	sendPiece = 256 << 10
)

type patience struct{ left time.Duration }

func newPatience() patience { return patience{objectPatience} }

func (p *patience) deadline(now time.Time) time.Time { return now.Add(p.left) }

// moved updates the allowance after a transfer of n bytes.
func (p *patience) moved(n int, took time.Duration) {
	p.left = min(p.left-took+time.Duration(n)*time.Second/objectRate, objectPatience)
}

// upload is the body of a PUT.
type upload struct {
	req      *http.Request
	control  *http.ResponseController
	patience patience
	trailer  bool // the checksum is sent as a trailer
}

func newUpload(c *gin.Context) *upload {
	_, trailer := c.Request.Trailer[wire.HeaderChecksum]
	return &upload{req: c.Request, control: http.NewResponseController(unwrap(c.Writer)), patience: newPatience(), trailer: trailer}
}

// Read implements io.Reader. It returns CodeMalformed if the body is too slow or
// truncated.
func (u *upload) Read(p []byte) (int, error) {
	start := time.Now()
	u.control.SetReadDeadline(u.patience.deadline(start))
	n, err := u.req.Body.Read(p)
	u.patience.moved(n, time.Since(start))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return n, wire.Errorf(wire.CodeMalformed, "the upload stalled: send at least %d bytes per second on average", objectRate)
	}
	if err != nil && err != io.EOF {
		return n, bodyError(err)
	}
	return n, err
}

// checksum returns the checksum from the trailer, or nil. Proxies may drop trailers.
func (u *upload) checksum() (*objects.Sum, error) {
	text := u.req.Trailer.Get(wire.HeaderChecksum)
	if text == "" {
		return nil, nil
	}
	return checksumOf(text)
}

// sender writes the body of a GET and calls begin before the first bytes.
type sender struct {
	c        *gin.Context
	patience patience
	begin    func()
	begun    bool
}

func (s *sender) Write(b []byte) (written int, err error) {
	if !s.begun {
		s.begin()
		s.begun = true
	}
	control := http.NewResponseController(unwrap(s.c.Writer))
	for len(b) > 0 {
		start := time.Now()
		control.SetWriteDeadline(s.patience.deadline(start))
		n, err := s.c.Writer.Write(b[:min(len(b), sendPiece)])
		s.patience.moved(n, time.Since(start))
		written += n
		if err != nil {
			return written, err
		}
		b = b[n:]
	}
	return written, nil
}
