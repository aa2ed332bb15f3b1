package httpapi

import (
	"encoding/json"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

const (
	contentJSON = "application/json"
	contentRaw  = "application/octet-stream"
)

// largeAnswer is the size above which a buffered response counts against maxAnswerBytes
// and must be read at frameRate.
const largeAnswer = 64 << 10

// envelope is the first FrameDB's format of a successful response.
type envelope struct {
	Success bool `json:"success"`
	Result  any  `json:"result"`
	// Data repeats a Result that is a list, and Port repeats an instance's port. Clients of
	// /framedb expect these fields at the top level.
	Data any `json:"data,omitempty"`
	Port int `json:"port,omitempty"`
}

// wrap puts an answer into its envelope.
func wrap(c *gin.Context, body any) envelope {
	e := envelope{Success: true, Result: body}
	if strings.HasPrefix(c.FullPath(), framedbPrefix) {
		switch body := body.(type) {
		case []memoryInfo, []storageInfo:
			e.Data = body
		case memoryInfo:
			e.Port = body.Port
		case storageInfo:
			e.Port = body.port()
		}
	}
	return e
}

// framedbPrefix begins the paths of a group of the original FrameDB's routes. Their
// clients expect extra top-level fields; see envelope and framedbFailure.
const framedbPrefix = "/framedb/"

// framedbFailure repeats the message under the name that clients of /framedb expect.
type framedbFailure struct {
	wire.Failure
	Text string `json:"error"`
}

func (s *Server) succeed(c *gin.Context, r route, rep reply) {
	if rep.written {
		return
	}
	if rep.contentType != "" {
		writeBody(c, rep.status, rep.contentType, rep.raw)
		return
	}
	if list, long := rep.body.(rows); long {
		s.writeRows(c, r, rep.status, list)
		return
	}
	if r.seed {
		rep.body = wrap(c, rep.body)
	}
	b, err := marshal(rep.body)
	if err != nil {
		s.fail(c, r, err)
		return
	}
	if len(b) > largeAnswer {
		hold, err := s.answers.take(min(int64(len(b)), maxAnswerBytes))
		if err != nil && !c.GetBool(changed) { // a completed change must not be reported as refused
			s.fail(c, r, err)
			return
		}
		defer hold.release()
	}
	writeBody(c, rep.status, contentJSON, b)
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
	}
	var failure any = wire.FailureOf(e)
	if strings.HasPrefix(c.FullPath(), framedbPrefix) {
		failure = framedbFailure{wire.FailureOf(e), e.Message}
	}
	b, err := json.Marshal(failure)
	if err != nil {
		panic(err) // strings and a bool always marshal
	}
	writeBody(c, e.Code.HTTPStatus(), contentJSON, b)
}

// unwrap returns the net/http writer underneath gin's.
func unwrap(w http.ResponseWriter) http.ResponseWriter {
	if u, hidden := w.(interface{ Unwrap() http.ResponseWriter }); hidden {
		return u.Unwrap()
	}
	return w
}

// startBody sets the content type and the status.
func startBody(c *gin.Context, status int, contentType string) {
	h := c.Writer.Header()
	h["Content-Type"] = []string{contentType}
	h["X-Content-Type-Options"] = []string{"nosniff"}
	if status != 0 {
		c.Writer.WriteHeader(status)
	}
}

func writeBody(c *gin.Context, status int, contentType string, b []byte) {
	startBody(c, status, contentType)
	c.Writer.Header()["Content-Length"] = []string{strconv.Itoa(len(b))}
	if contentType == contentRaw || len(b) > largeAnswer {
		writePaced(c, b)
		return
	}
	c.Writer.Write(b) // an error means that the client has disconnected
}

// seedSpelling maps field names in the store's errors to the first FrameDB's spelling.
var seedSpelling = map[string]string{
	"name":      "clusterName",
	"node_tag":  "nodeTag",
	"source_id": "sourceId",
	"cluster":   "framedb",
	"label":     "framedbName",
}

// respell renames the field in an error to the spelling that the caller used.
func respell(err error, spelling map[string]string) *wire.Error {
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

// clip shortens user input for an error message.
func clip(s string) string {
	const limit = 80
	if len(s) <= limit {
		return s
	}
	return strings.ToValidUTF8(s[:limit], "") + "…"
}
