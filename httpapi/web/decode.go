package web

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"reflect"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

const (
	// bodyTimeout bounds how long a JSON body may take to arrive.
	bodyTimeout = 30 * time.Second
	// EagerBody is the size up to which a JSON body is read in one piece. Most bodies are much
	// smaller.
	EagerBody = 16 << 10
)

// Lenient wraps a handler with the first FrameDB's decoding: unknown fields are ignored,
// and the last duplicate wins. need lists the required fields.
func Lenient[In any](f func(*gin.Context, *In) (Reply, error), need ...string) Handler {
	return withBody(NewDecoder[In](false, need), nil, f)
}

// Strict wraps a handler with v1 decoding, which rejects unknown and duplicate fields.
func Strict[In any](f func(*gin.Context, *In) (Reply, error), need ...string) Handler {
	return withBody(NewDecoder[In](true, need), nil, f)
}

// Quick is like Strict, but adds a fast path for frequently used routes. read decodes the
// common form of the body. If read returns false, the general decoder is used.
func Quick[In any](read func(body []byte) (in In, plain bool), f func(*gin.Context, *In) (Reply, error), need ...string) Handler {
	return withBody(NewDecoder[In](true, need), read, f)
}

func withBody[In any](d decoder, read func([]byte) (In, bool), f func(*gin.Context, *In) (Reply, error)) Handler {
	return func(c *gin.Context) (Reply, error) {
		body, err := ReadBody(c, wire.MaxBody, EagerBody)
		if err != nil {
			return Reply{}, err
		}
		if read != nil {
			if in, plain := read(body); plain {
				return f(c, &in)
			}
		}
		in := new(In)
		ignored, err := d.decode(body, in)
		if err != nil {
			return Reply{}, err
		}
		if len(ignored) > 0 {
			c.Set(ignoredKey, ignored)
		}
		return f(c, in)
	}
}

const ignoredKey = "ignored fields"

// IgnoredFields returns the first unknown fields in the body of a Lenient route.
func IgnoredFields(c *gin.Context) []string { return c.GetStringSlice(ignoredKey) }

// limitBody sets the body's read deadline. Even an unused body needs one, because net/http
// drains it to reuse the connection.
func limitBody(c *gin.Context, timeout time.Duration) {
	http.NewResponseController(Unwrap(c.Writer)).SetReadDeadline(time.Now().Add(timeout))
}

// ReadBody reads at most limit bytes. It passes net/http's own writer to MaxBytesReader,
// because gin's wrapper would not close the connection of a client that keeps sending.
// After a complete body, net/http clears the read deadline, so the handler may block.
// After an incomplete body, net/http closes the connection.
//
// At most eagerLimit bytes are allocated in advance, so a large Content-Length alone costs no
// memory.
func ReadBody(c *gin.Context, limit, eagerLimit int64) ([]byte, error) {
	size := c.Request.ContentLength
	if size > limit {
		return nil, TooLarge(limit)
	}
	r := http.MaxBytesReader(Unwrap(c.Writer), c.Request.Body, limit)
	if size >= 0 && size <= eagerLimit {
		b := make([]byte, size)
		_, err := io.ReadFull(r, b)
		return b, BodyError(err)
	}
	b, err := io.ReadAll(r)
	return b, BodyError(err)
}

// hasBody reports whether a request has more than an empty JSON object, which some clients send with each POST.
func hasBody(c *gin.Context) bool {
	const longestEmpty = 16
	if c.Request.ContentLength == 0 {
		return false
	}

	body, err := ReadBody(c, longestEmpty, longestEmpty)
	text := strings.Join(strings.Fields(string(body)), "")
	return err != nil || (text != "" && text != "{}")
}

// BodyError converts the error of reading a body. It passes nil through.
func BodyError(err error) error {
	var large *http.MaxBytesError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &large):
		return TooLarge(large.Limit)
	default:
		return wire.Errorf(wire.CodeMalformed, "the body ended early: %v", err)
	}
}

// TooLarge returns the error for a body above limit bytes.
func TooLarge(limit int64) error {
	return wire.Errorf(wire.CodeTooLarge, "the body is too large: at most %d bytes are allowed", limit)
}

// decoder reads one JSON object into a struct. encoding/json alone matches names
// case-insensitively, does not report the position of an unknown field, and cannot
// distinguish a missing field from a zero one.
type decoder struct {
	shape    *shape
	strict   bool
	required []string
	refused  Refused
}

// NewDecoder returns a decoder for handlers that read the body themselves; see Strict and Lenient.
func NewDecoder[In any](strict bool, need []string) decoder {
	return decoder{shape: shapeOf(reflect.TypeFor[In]()), strict: strict, required: need}
}

// Decode fills the struct that in points at. A field that is null counts as
// absent.
//
// Errors: CodeMalformed with the offset (empty, invalid UTF-8 or JSON, trailing data, not
// an object, nested too deeply), CodeInvalidArgument (wrong type), CodeUnknownField,
// CodeMissingField.
func (d *decoder) Decode(body []byte, in any) error {
	_, err := d.decode(body, in)
	return err
}

// decode also returns the unknown fields that it has ignored.
func (d *decoder) decode(body []byte, in any) (ignored []string, _ error) {
	if err := checkJSON(body); err != nil {
		return nil, err
	}
	w := walker{data: body, strict: d.strict, refused: d.refused}
	seen, err := w.object(d.shape, reflect.ValueOf(in).Elem(), "")
	if err != nil {
		return nil, err
	}
	for _, name := range d.required {
		if !seen[name] {
			return nil, wire.InField(name, wire.Errorf(wire.CodeMissingField, "is required"))
		}
	}
	return w.ignored, nil
}

// checkJSON requires body to be exactly one JSON object.
func checkJSON(body []byte) error {
	start := bytes.TrimLeft(body, " \t\r\n")
	if len(start) == 0 {
		return wire.Errorf(wire.CodeMalformed, "the body is empty: send a JSON object")
	}
	if !utf8.Valid(body) {
		return wire.Errorf(wire.CodeMalformed, "the body is not UTF-8 at byte %d", validPrefix(body))
	}
	var raw json.RawMessage
	var syntax *json.SyntaxError
	switch err := json.Unmarshal(body, &raw); {
	case errors.As(err, &syntax):
		return wire.Errorf(wire.CodeMalformed, "the body is not JSON at byte %d: %v", syntax.Offset, err)
	case err != nil:
		return wire.Errorf(wire.CodeMalformed, "the body is not JSON: %v", err)
	case start[0] != '{':
		return wire.Errorf(wire.CodeMalformed, "the body is %s: send a JSON object", KindOf(start[0]))
	}
	return nil
}

func validPrefix(b []byte) int {
	n := 0
	for n < len(b) {
		r, size := utf8.DecodeRune(b[n:])
		if r == utf8.RuneError && size <= 1 {
			break
		}
		n += size
	}
	return n
}

// shape describes the JSON fields of a struct type.
type shape struct{ fields map[string]field }

type field struct {
	index []int
	want  string // the expected type, for error messages
	elem  *shape // set if the field is a slice of structs
	inner *shape // set if the field is a struct or a pointer to a struct
}

func shapeOf(t reflect.Type) *shape {
	s := &shape{fields: map[string]field{}}
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "" || name == "-" {
			continue
		}
		fd := field{index: f.Index, want: expectedJSON(f.Type)}
		if f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct {
			fd.elem = shapeOf(f.Type.Elem())
		}
		if t := structIn(f.Type); t != nil {
			fd.inner = shapeOf(t)
		}
		s.fields[name] = fd
	}
	return s
}

// structIn returns the struct type that t is or points to, or nil.
func structIn(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	return t
}

// expectedJSON describes the JSON that a Go type accepts.
func expectedJSON(t reflect.Type) string {
	if t == reflect.TypeFor[json.RawMessage]() {
		return "any JSON"
	}
	switch t.Kind() {
	case reflect.Pointer:
		return expectedJSON(t.Elem())
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Int, reflect.Int64:
		return "a whole number"
	case reflect.Float64:
		return "a number"
	case reflect.Slice:
		return "a list, each element " + expectedJSON(t.Elem())
	case reflect.Map:
		return "an object, each value " + expectedJSON(t.Elem())
	default:
		return "an object"
	}
}
