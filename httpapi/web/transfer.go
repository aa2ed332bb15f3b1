package web

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web/traffic"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/raftstore/state"
)

// Memory limits of one object transfer and of all together. They include the buffers of
// client/objects and the database driver's copies.
const (
	LeastMemory       = 64 << 10
	DownloadMemory    = objects.MaxBuffered
	maxUploadMemory   = 24 << 20
	MaxTransferMemory = 384 << 20
	// An upload into a bucket holds its first bytes, and one piece of a file or two parts for a store.
	fileUploadMemory  = 640 << 10
	storeUploadMemory = 2*s3client.PartSize + fileUploadMemory
	// leanBelow is the free memory below which further downloads of large objects buffer little.
	// It has room for 256 of them and for several uploads.
	leanBelow = MaxTransferMemory / 4 * 3
)

// BufferMemory returns the memory for a body that is buffered, as far as an upload does that. A negative
// length means unknown.
func BufferMemory(length int64) int64 {
	if length < 0 || length > maxUploadMemory {
		return maxUploadMemory
	}
	return length + LeastMemory
}

// UploadMemory returns the memory that an upload into an instance needs. A negative length means unknown.
func UploadMemory(v *state.View, into wire.FrameDBID, length int64) int64 {
	p, isPersistent := v.Persistent(into)
	if !isPersistent {
		return BufferMemory(length)
	}

	switch p.Layout().Kind {
	case wire.RowsOnly:
		return BufferMemory(length)
	case wire.FilesInStore:
		return min(BufferMemory(length), storeUploadMemory)
	}
	return min(BufferMemory(length), fileUploadMemory)
}

// Download calls open and reserves what its reader buffers. If that is not available, it
// closes the reader, waits and calls open again. open may return a nil reader. After a
// success, the caller must call done, which closes the reader. While memory is scarce, open
// is asked for a lean reader.
//
// Errors: ErrOverloaded, and those of open.
func (b *Budget) Download(ctx context.Context, open func(isLean bool) (*objects.Reader, error)) (done func(), err error) {
	for need := int64(LeastMemory); ; {
		reserved, err := b.Wait(ctx, need)
		if err != nil {
			return nil, err
		}
		scarce := b.Left() < leanBelow
		r, err := open(scarce)
		if err != nil || r == nil {
			reserved.Release()
			return func() {}, err
		}
		done := func() {
			r.Close()
			reserved.Release()
		}
		need = r.Buffered()
		canBeLean := objects.GetOptions{Lean: true}.IsLeanFor(r.Info().Size)
		if !scarce && canBeLean && b.Left() < leanBelow {
			need = LeastMemory // others have opened theirs meanwhile, so open it again as a lean one
		} else if reserved.Resize(need) == nil {
			return done, nil
		}
		done()
	}
}

// An object transfer has no overall deadline, but a slow client ties up the shared memory
// budget. Each transfer therefore has a time allowance. Time spent waiting for the client
// is deducted, and every objectRate bytes transferred restore one second. A stalled
// transfer ends after maxStall, while a transfer that sustains objectRate can run
// indefinitely. Waiting for the database does not count.
const (
	maxStall   = 60 * time.Second
	objectRate = 64 << 10 // bytes per second
	// sendPiece is the size of one write.
	sendPiece = 256 << 10
)

type allowance struct{ left time.Duration }

func newAllowance() allowance { return allowance{maxStall} }

func (a *allowance) deadline(now time.Time) time.Time { return now.Add(a.left) }

// update updates the allowance after a transfer of n bytes.
func (a *allowance) update(n int, elapsed time.Duration) {
	a.left = min(a.left-elapsed+time.Duration(n)*time.Second/objectRate, maxStall)
}

// upload is the body of a PUT.
type upload struct {
	req       *http.Request
	control   *http.ResponseController
	allowance allowance
	series    *traffic.Series
}

// NewUpload returns the body of r, which ends with an error if the client is too slow.
func NewUpload(w http.ResponseWriter, r *http.Request) *upload {
	return &upload{req: r, control: http.NewResponseController(Unwrap(w)), allowance: newAllowance()}
}

// Read implements io.Reader. It returns CodeMalformed if the body is too slow or
// truncated.
func (u *upload) Read(p []byte) (int, error) {
	start := time.Now()
	u.control.SetReadDeadline(u.allowance.deadline(start))
	n, err := u.req.Body.Read(p)
	u.allowance.update(n, time.Since(start))
	u.series.AddReceived(n)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return n, wire.Errorf(wire.CodeMalformed, "the upload stalled: send at least %d bytes per second on average", objectRate)
	}
	if err != nil && err != io.EOF {
		return n, BodyError(err)
	}
	return n, err
}

// Limits of DiscardUpload. The timeout also applies to LingerAfterRefusal.
const (
	maxDiscarded   = 8 << 20
	discardTimeout = 10 * time.Second
)

// DiscardUpload reads the rest of a short upload that is refused. Closing a connection with unread
// bytes resets it, and a client that is still sending would see that instead of the reason. A client
// that has asked before it sends needs no such care.
func DiscardUpload(w http.ResponseWriter, r *http.Request) {
	if r.ContentLength <= 0 || r.ContentLength > maxDiscarded || r.Header["Expect"] != nil {
		return
	}

	http.NewResponseController(Unwrap(w)).SetReadDeadline(time.Now().Add(discardTimeout))
	io.Copy(io.Discard, r.Body)
}

// LingerAfterRefusal is like DiscardUpload, for a PUT of any length. It sends the refusal first, which must
// have been written with its length, and then reads the body until the client gives up.
func LingerAfterRefusal(w http.ResponseWriter, r *http.Request, status int) {
	isBadRequest := status == http.StatusBadRequest || status == http.StatusUnauthorized || status == http.StatusRequestEntityTooLarge
	if r.Method != http.MethodPut || r.ContentLength == 0 || isBadRequest {
		return
	}

	control := http.NewResponseController(Unwrap(w))
	control.SetReadDeadline(time.Now().Add(discardTimeout))
	if control.Flush() == nil {
		io.Copy(io.Discard, r.Body)
	}
}

// sender writes the body of a GET and calls begin before the first bytes.
type sender struct {
	w         http.ResponseWriter
	allowance allowance
	begin     func()
	begun     bool
	series    *traffic.Series
}

// NewSender returns a writer to w that fails if the client is too slow.
func NewSender(w http.ResponseWriter, begin func()) *sender {
	return &sender{w: w, allowance: newAllowance(), begin: begin}
}

// Begun reports whether begin was called.
func (s *sender) Begun() bool { return s.begun }

// Write implements io.Writer.
func (s *sender) Write(b []byte) (written int, err error) {
	if !s.begun {
		s.begin()
		s.begun = true
	}
	control := http.NewResponseController(Unwrap(s.w))
	for len(b) > 0 {
		start := time.Now()
		control.SetWriteDeadline(s.allowance.deadline(start))
		n, err := s.w.Write(b[:min(len(b), sendPiece)])
		s.allowance.update(n, time.Since(start))
		s.series.AddSent(n)
		written += n
		if err != nil {
			return written, err
		}
		b = b[n:]
	}
	return written, nil
}
