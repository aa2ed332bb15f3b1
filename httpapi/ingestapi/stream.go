package ingestapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

const (
	contentLines = "application/x-ndjson"
	// streamIdle is how long a stream may be idle. A camera may send nothing while nothing
	// moves.
	streamIdle = 2 * time.Minute
	// lineTimeout is how long a client may take to read the end of a response.
	lineTimeout = 30 * time.Second
	// maxIngestStreams bounds concurrent streams; each may hold a partly received frame.
	maxIngestStreams = 1024
	// maxUnread bounds the bytes of unread response lines. maxUnreadEndless replaces it for a stream
	// of unknown length whose sender did not ask for lines.
	maxUnread        = 256 << 10
	maxUnreadEndless = 16 << 10
)

// fromStream is Ingest.FromStream or Ingest.FromImages.
type fromStream func(ctx context.Context, source wire.SourceID, r io.Reader, level ingest.Level, each func(ingest.Result) error) error

// ingestStream ingests a stream and responds with one line per frame. Cameras and video
// tools do not read while they send, and closing a socket with unread data discards the
// last bytes they sent. So only senders of framed streams, and those that accept NDJSON,
// get lines during the upload. Others get them at the end.
//
// An error of the whole stream sets the HTTP status if no frame has a result yet.
// Otherwise it appears in the last line.
func (s *Service) ingestStream(c *gin.Context, in ingestRequest, from fromStream) (web.Reply, error) {
	slot, err := s.ingestStreams.Take(1)
	if err != nil {
		return web.Reply{}, err
	}
	defer slot.Release()
	// HTTP/1 needs this to read the body while the response is written.
	control := http.NewResponseController(web.Unwrap(c.Writer))
	if err := control.EnableFullDuplex(); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return web.Reply{}, err
	}
	body := &streamBody{body: io.MultiReader(bytes.NewReader(in.start), c.Request.Body), control: control}
	defer context.AfterFunc(s.cfg.Stopping, body.stop)()
	revoked := web.Revoked(c)
	defer context.AfterFunc(revoked, body.stop)()
	control.SetWriteDeadline(time.Time{})
	out := &resultWriter{c: c, control: control, body: body, limit: maxUnread}
	out.live = in.kind() == streamOfFrames || strings.Contains(c.GetHeader("Accept"), contentLines)
	if !out.live && c.Request.ContentLength < 0 {
		out.limit = maxUnreadEndless
	}
	sender := senderOf(string(in.source), c.Request)
	// Frames already received are stored even if the sender disconnects.
	err = from(context.WithoutCancel(c.Request.Context()), in.source, body, in.level, func(r ingest.Result) error {
		if r.Error != nil {
			s.logRefusal(c, r.Error)
		}
		s.refusals.record(sender, r.Error, time.Now())
		return out.result(r)
	})
	if body.stopped() && err != nil {
		err = web.FirstError(context.Cause(revoked),
			web.RetryableError(wire.CodeUnavailable, "the agent is stopping: resend the frames without a result, later or to another agent"))
	}
	if err != nil && out.end.Frames == 0 {
		control.SetWriteDeadline(time.Now().Add(lineTimeout))
		return web.Reply{}, err
	}
	if err != nil {
		s.logRefusal(c, err)
		out.end.Error = s.cfg.Web.ToWire(c, err)
	}
	out.finish()
	return web.Reply{Written: true}, nil
}

// streamBody is a request body of unlimited duration. One goroutine reads it.
type streamBody struct {
	body    io.Reader
	control *http.ResponseController

	mu       sync.Mutex
	ended    bool // guarded by mu: the agent is stopping, or the token was revoked
	failed   bool // guarded by mu: Interrupt has set the final deadline
	complete bool // guarded by mu: the body was read to its end
}

// Read implements io.Reader. Errors: CodeMalformed (idle for too long, or truncated),
// CodeUnavailable (the agent is stopping).
func (b *streamBody) Read(p []byte) (int, error) {
	if !b.allow() {
		return 0, wire.Errorf(wire.CodeUnavailable, "the agent is stopping")
	}
	n, err := b.body.Read(p)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return n, wire.Errorf(wire.CodeMalformed, "the stream was idle for %v", streamIdle)
	case err != nil && err != io.EOF:
		return n, web.BodyError(err)
	case err != nil:
		b.mu.Lock()
		b.complete = true
		b.mu.Unlock()
	}
	return n, err
}

func (b *streamBody) read() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.complete
}

func (b *streamBody) allow() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.ended && !b.failed {
		b.control.SetReadDeadline(time.Now().Add(streamIdle))
	}
	return !b.ended
}

// Interrupt ends the reads of a failed stream; see ingest.Service.FromStream. It leaves a
// second for the rest of the body, because a timeout makes the connection unusable.
func (b *streamBody) Interrupt() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failed = true; !b.ended && !b.complete {
		b.control.SetReadDeadline(time.Now().Add(time.Second))
	}
}

func (b *streamBody) stop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ended = true
	b.control.SetReadDeadline(time.Unix(1, 0))
}

func (b *streamBody) stopped() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ended
}

// resultWriter writes the response to a stream without ever blocking ingestion. It buffers unread
// lines up to a limit. Once the limit is reached, it drops and counts all further lines,
// so the client always gets the results of the first frames without gaps.
type resultWriter struct {
	c       *gin.Context
	control *http.ResponseController
	body    *streamBody
	live    bool       // lines are sent during the upload
	limit   int        // maximum length of the unread field, in bytes
	end     ingest.End // used only by the handler's goroutine
	sender  sync.WaitGroup

	mu      sync.Mutex
	unread  []byte // guarded by mu
	sending bool   // guarded by mu: the sender runs
	begun   bool   // guarded by mu: something was sent
}

func (l *resultWriter) result(r ingest.Result) error {
	l.end.Frames++
	if r.Error != nil {
		l.end.Failed++
		r.RetryAfterMS = r.Error.RetryAfter.Milliseconds()
	}
	line, err := json.Marshal(ingest.Line{Result: r})
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.end.Omitted > 0 || len(l.unread)+len(line) > l.limit {
		l.end.Omitted++
		return nil
	}
	l.unread = append(append(l.unread, line...), '\n')
	if l.live && !l.sending && !l.body.read() {
		l.sending = true
		l.sender.Go(l.send)
	}
	return nil
}

// send writes lines until none are left. A blocked write ends when the client disconnects,
// or at the deadline that finish sets.
func (l *resultWriter) send() {
	for {
		l.mu.Lock()
		text, begun := l.unread, l.begun
		l.unread, l.begun = nil, true
		if len(text) == 0 {
			l.begun, l.sending = begun, false
			l.mu.Unlock()
			return
		}
		l.mu.Unlock()
		if !begun {
			web.StartBody(l.c, http.StatusOK, contentLines)
		}
		l.c.Writer.Write(text)
		l.control.Flush()
	}
}

// finish sends the buffered lines and the final summary line.
func (l *resultWriter) finish() {
	l.control.SetWriteDeadline(time.Now().Add(lineTimeout))
	l.sender.Wait()
	last, err := json.Marshal(ingest.Line{End: &l.end})
	if err != nil {
		return // cannot happen: the line holds only numbers and strings
	}
	text := append(append(l.unread, last...), '\n')
	if !l.begun {
		web.StartBody(l.c, http.StatusOK, contentLines)
		l.c.Writer.Header()["Content-Length"] = []string{strconv.Itoa(len(text))}
	}
	l.c.Writer.Write(text)
}
