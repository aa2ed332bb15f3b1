package web

import (
	"encoding/json"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

const (
	ContentJSON = "application/json"
	ContentRaw  = "application/octet-stream"
)

// largeAnswer is the size above which a buffered response counts against MaxAnswerBytes
// and must be read at FrameRate.
const largeAnswer = 64 << 10

// MaxAnswerBytes limits the total size of large buffered responses that clients have not
// read yet. Streamed lists do not count; see Rows.
const MaxAnswerBytes = 64 << 20

// FramedbPrefix begins the paths of a group of the first FrameDB's routes. Their
// clients expect extra top-level fields; see framedbFailure and package compat.
const FramedbPrefix = "/framedb/"

// framedbFailure repeats the message under the name that clients of /framedb expect.
type framedbFailure struct {
	wire.Failure
	Text string `json:"error"`
}

func (s *Server) succeed(c *gin.Context, r Route, rep Reply) {
	if rep.Written {
		return
	}
	if rep.ContentType != "" {
		WriteBody(c, rep.Status, rep.ContentType, rep.Raw)
		return
	}
	if list, long := rep.Body.(Rows); long {
		s.writeRows(c, r, rep.Status, list)
		return
	}
	b, err := marshal(rep.Body)
	if err != nil {
		s.fail(c, r, err)
		return
	}
	if len(b) > largeAnswer {
		reserved, err := s.cfg.Answers.Take(min(int64(len(b)), MaxAnswerBytes))
		if err != nil && !c.GetBool(Changed) { // a completed change must not be reported as refused
			s.fail(c, r, err)
			return
		}
		defer reserved.Release()
	}
	WriteBody(c, rep.Status, ContentJSON, b)
}

// marshal encodes body as JSON, using its AppendJSON method if it has one.
func marshal(body any) ([]byte, error) {
	if own, quicker := body.(interface{ AppendJSON(b []byte) []byte }); quicker {
		return own.AppendJSON(nil), nil
	}
	return json.Marshal(body)
}

func writeFailure(c *gin.Context, e *wire.Error) {
	if e.RetryAfter > 0 {
		c.Header("Retry-After", strconv.Itoa(int(math.Ceil(e.RetryAfter.Seconds()))))
	}
	if e.Code == wire.CodeUnauthorized {
		c.Header("WWW-Authenticate", "Bearer")
	}
	if c.Request.Method == http.MethodHead { // a HEAD response has no body
		c.Header(wire.HeaderCode, string(e.Code))
		c.Header(wire.HeaderField, e.Field)
		c.Header(wire.HeaderMessage, url.PathEscape(e.Message))
	}
	var failure any = wire.FailureOf(e)
	if strings.HasPrefix(c.FullPath(), FramedbPrefix) {
		failure = framedbFailure{wire.FailureOf(e), e.Message}
	}
	b, err := json.Marshal(failure)
	if err != nil {
		panic(err) // strings and a bool always marshal
	}
	WriteBody(c, e.Code.HTTPStatus(), ContentJSON, b)
}

// Unwrap returns the net/http writer underneath gin's.
func Unwrap(w http.ResponseWriter) http.ResponseWriter {
	if u, hidden := w.(interface{ Unwrap() http.ResponseWriter }); hidden {
		return u.Unwrap()
	}
	return w
}

// StartBody sets the content type and the status.
func StartBody(c *gin.Context, status int, contentType string) {
	c.Writer.Header()["Content-Type"] = []string{contentType}
	if status != 0 {
		c.Writer.WriteHeader(status)
	}
}

// WriteBody sends a whole response. A large one must be read at FrameRate.
func WriteBody(c *gin.Context, status int, contentType string, b []byte) {
	StartBody(c, status, contentType)
	c.Writer.Header()["Content-Length"] = []string{strconv.Itoa(len(b))}
	if contentType == ContentRaw || len(b) > largeAnswer {
		writePaced(c, b)
		return
	}
	c.Writer.Write(b) // an error means that the client has disconnected
}

// Respell renames the field in an error to the spelling that the caller used.
func Respell(err error, spelling map[string]string) *wire.Error {
	e := wire.AsError(err)
	to, found := spelling[e.Field]
	if !found {
		return e
	}
	c := *e
	c.Message = strings.Replace(e.Message, e.Field+": ", to+": ", 1)
	c.Field = to
	return &c
}

// Clip shortens user input for an error message.
func Clip(s string) string {
	const limit = 80
	if len(s) <= limit {
		return s
	}
	return strings.ToValidUTF8(s[:limit], "") + "…"
}

// EmptyReply sends a response without a body.
func EmptyReply(c *gin.Context, status int) (Reply, error) {
	c.Writer.WriteHeader(status)
	c.Writer.WriteHeaderNow()
	return Reply{Written: true}, nil
}

const (
	// Heartbeat is the keepalive interval of an idle stream.
	Heartbeat = 15 * time.Second
	// StreamWriteTimeout is how long a client may leave a chunk unread. A slower client is
	// disconnected and resumes from its last index.
	StreamWriteTimeout = 15 * time.Second
)
