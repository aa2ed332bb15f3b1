package client

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/transfer/localconn"
)

// Transport returns a transport for routes that stream, such as those of objects. It ignores a
// request's scheme and host, and sends it to the client's agent, with the client's token and TLS.
//
// It repeats a request at another agent, or at the same one after a restart, for up to
// Config.RetryFor. It does so only if no byte of the body was read, and the request cannot have
// changed anything. Only the request's context bounds a transfer.
func (c *Client) Transport() http.RoundTripper { return agentTransport{c, new(buffers.Pool)} }

type agentTransport struct {
	client *Client
	bufs   *buffers.Pool
}

// LocalConnections implements localconn.Provider.
func (t agentTransport) LocalConnections() *localconn.Pool { return t.client.local }

func (t agentTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	c, ctx := t.client, req.Context()
	body := newUpload(req, t.bufs)
	defer body.release()

	pauses := newBackoff(c.cfg.RetryFor, maxPause)
	for {
		agent, err := c.agents.current(ctx)
		if err != nil {
			if !errors.Is(err, errOlderAgent) && pauses.next(ctx, 1, 0) {
				continue
			}
			return nil, callError(ctx, err, false)
		}

		res, err := t.try(agent, req, body)
		shouldRetry, after := retryable(err)
		if shouldRetry && ctx.Err() == nil {
			tries := c.agents.markFailed(ctx, agent, err)
			if mayRepeat(req, body, err) && pauses.next(ctx, tries, after) {
				continue
			}
		}

		if res == nil {
			return nil, err
		}
		return res, nil
	}
}

// mayRepeat reports whether the attempt that failed with err has certainly changed nothing.
func mayRepeat(req *http.Request, body *upload, err error) bool {
	if body != nil {
		return body.takeBack()
	}
	return isRead(req) || !mayHaveApplied(err)
}

func isRead(req *http.Request) bool {
	return req.Method == http.MethodGet || req.Method == http.MethodHead
}

// try makes one attempt. For a refusal it returns both the response, which holds no connection,
// and its error.
func (t agentTransport) try(a *agent, original *http.Request, body *upload) (*http.Response, error) {
	target, err := url.Parse(a.base + original.URL.RequestURI())
	if err != nil {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "%v", err)
	}

	moved := &flow{longest: t.client.cfg.Timeout}
	ctx, release := t.client.agents.guardTransfer(original.Context(), a, guardInterval, moved, func() bool {
		return isRead(original) || (body != nil && !body.hasBegun())
	})

	// The copy shares the trailer, which the caller fills at the end of the body.
	req := original.WithContext(ctx)
	req.URL, req.Host, req.Header = target, "", original.Header.Clone()
	t.client.written.setMinIndex(req)
	if body != nil {
		body.lend(req, moved)
	}

	res, err := a.do(req)
	if err != nil {
		err = newTransportError(a.addr, cause(ctx, err))
		release()
		return nil, err
	}
	if res.StatusCode < http.StatusBadRequest {
		res.Body = guardedBody{ReadCloser: res.Body, moved: moved, release: release}
		return res, nil
	}

	defer release()
	return res, refusalOf(a, res)
}

// refusalOf returns the error of a response, and replaces its body by a copy.
func refusalOf(a *agent, res *http.Response) error {
	text, _ := io.ReadAll(io.LimitReader(res.Body, maxErrorBody))
	res.Body.Close()
	res.Body = io.NopCloser(bytes.NewReader(text))

	code := wire.Code(res.Header.Get(wire.HeaderCode))
	if len(text) > 0 || code == "" {
		copied := *res
		copied.Body = io.NopCloser(bytes.NewReader(text))
		return errorOfResponse(a, &copied)
	}

	// The answer to HEAD has only headers.
	e := wire.Errorf(code, "the agent answers %s", code)
	if message, _ := url.PathUnescape(res.Header.Get(wire.HeaderMessage)); message != "" {
		e.Message = message
	}
	e.RetryAfter = retryAfter(res.Header.Get("Retry-After"))
	if code == wire.CodeWrongDeployment {
		return &transportError{addr: a.addr, err: e}
	}
	return e
}

// guardedBody ends the watch over an agent when its response is closed.
type guardedBody struct {
	io.ReadCloser
	moved   *flow
	release func()
}

func (b guardedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if n > 0 {
		b.moved.noteReceived()
	}
	return n, err
}

func (b guardedBody) Close() error {
	defer b.release()
	return b.ReadCloser.Close()
}

// upload lends a request's body to one attempt after another, until one begins to read it.
type upload struct {
	body io.ReadCloser
	bufs *buffers.Pool
	loan atomic.Pointer[bodyLoan] // the newest one
}

// newUpload returns nil for a request without a body.
func newUpload(req *http.Request, bufs *buffers.Pool) *upload {
	if req.Body == nil || req.Body == http.NoBody {
		return nil
	}
	return &upload{body: req.Body, bufs: bufs}
}

var errBodyBegun = errors.New("the upload has begun, and cannot be repeated")

// lend gives req the body. The agent asks for it once it has admitted the request and reached the
// database, so a refusal leaves it unread.
func (u *upload) lend(req *http.Request, moved *flow) {
	req.Header.Set("Expect", "100-continue")
	req.Body = u.newLoan(moved)
	req.GetBody = func() (io.ReadCloser, error) {
		if !u.takeBack() {
			return nil, errBodyBegun
		}
		return u.newLoan(moved), nil
	}
}

func (u *upload) newLoan(moved *flow) *bodyLoan {
	loan := &bodyLoan{body: u.body, bufs: u.bufs, moved: moved}
	u.loan.Store(loan)
	return loan
}

// takeBack reports whether the body is unread. If so, the last attempt can no longer read it.
func (u *upload) takeBack() bool {
	loan := u.loan.Load()
	return loan == nil || loan.settle(loanEnded)
}

// hasBegun reports whether an attempt has read from the body.
func (u *upload) hasBegun() bool {
	loan := u.loan.Load()
	return loan != nil && loan.state.Load() == loanRead
}

// release closes a body that no attempt has read. An attempt that has read it closes it.
func (u *upload) release() {
	if u != nil && u.takeBack() {
		u.body.Close()
	}
}

// A loan is open until its attempt reads or it is taken back, whichever comes first.
const (
	loanOpen int32 = iota
	loanRead
	loanEnded
)

// bodyLoan is the body of one attempt. net/http reads it in a goroutine that may outlive the attempt.
type bodyLoan struct {
	body  io.ReadCloser
	bufs  *buffers.Pool
	moved *flow
	state atomic.Int32
}

// settle moves an open loan to a state, and reports whether the loan is in that state.
func (l *bodyLoan) settle(state int32) bool {
	return l.state.CompareAndSwap(loanOpen, state) || l.state.Load() == state
}

func (l *bodyLoan) Read(p []byte) (int, error) {
	if !l.settle(loanRead) {
		return 0, http.ErrBodyReadAfterClose
	}

	n, err := l.body.Read(p)
	l.moved.noteSent(n)
	return n, err
}

// uploadChunk is larger than the 32 KiB of net/http, which takes three writes for each chunk.
const uploadChunk = 256 << 10

// WriteTo sends a body of unknown length.
func (l *bodyLoan) WriteTo(w io.Writer) (int64, error) {
	buf := l.bufs.Get(uploadChunk)
	defer l.bufs.Put(buf)

	// The wrappers hide this method and any ReadFrom, which would ignore the buffer.
	return io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{l}, buf.Bytes[:uploadChunk])
}

func (l *bodyLoan) Close() error {
	if l.settle(loanEnded) {
		return nil
	}
	return l.body.Close()
}
