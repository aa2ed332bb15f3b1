package web

import (
	"net/url"
	"strconv"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/units"
)

// Limits of blocking requests.
const (
	// DefaultWait is how long creating, scaling and removing wait.
	DefaultWait = 2 * time.Minute
	// DefaultBlock is how long a blocking query waits.
	DefaultBlock = 5 * time.Minute
	// maxWait bounds both.
	maxWait = 10 * time.Minute
)

// WriteTimeout limits a whole request, in case the client does not read a small response.
// It covers the longest wait, a proposal and a margin.
const WriteTimeout = maxWait + 5*time.Minute

// validator is a value that can validate itself.
type validator interface{ Validate() error }

// Check validates v and attributes an error to field.
func Check(field string, v validator) error {
	if err := v.Validate(); err != nil {
		return wire.InField(field, err)
	}
	return nil
}

// FirstError returns the first non-nil error.
func FirstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// PathName takes a name from the path and checks it.
func PathName[T interface {
	~string
	validator
}](c *gin.Context, param string) (T, error) {
	name := T(c.Param(param))
	return name, Check(param, name)
}

// RequestID validates and returns the caller's Idempotency-Key, or "" if there is none.
func RequestID(c *gin.Context) (wire.RequestID, error) {
	id := wire.RequestID(c.GetHeader(wire.HeaderRequestID))
	return id, Check(wire.HeaderRequestID, id)
}

// QueryOf parses the query. It rejects malformed parameters instead of dropping them.
func QueryOf(c *gin.Context) (url.Values, error) {
	if c.Request.URL.RawQuery == "" {
		return nil, nil
	}
	q, err := url.ParseQuery(c.Request.URL.RawQuery)
	if err != nil {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "the query cannot be read: %v", err)
	}
	return q, nil
}

// ParseWait reads a duration such as 90s or 2m, or plain seconds.
func ParseWait(q url.Values, absent time.Duration) (time.Duration, error) {
	s := q.Get("wait")
	if s == "" {
		return absent, nil
	}
	d, err := units.ParseDurationOrSeconds(s)
	if err != nil || d < 0 || d > maxWait {
		return 0, wire.InField("wait", wire.Errorf(wire.CodeInvalidArgument, "%q is not a valid wait time: give 0s to %v", Clip(s), maxWait))
	}
	return d, nil
}

// ParseFlag reads a boolean parameter. Without a value it is true.
func ParseFlag(q url.Values, name string) (bool, error) {
	if !q.Has(name) {
		return false, nil
	}
	switch s := q.Get(name); s {
	case "", "true", "1":
		return true, nil
	case "false", "0":
		return false, nil
	default:
		return false, wire.InField(name, wire.Errorf(wire.CodeInvalidArgument, "%q is not a boolean: give true or false", Clip(s)))
	}
}

// ParseUint reads a whole number in a range.
func ParseUint(q url.Values, name string, absent, minimum, maximum uint64) (uint64, error) {
	s := q.Get(name)
	if s == "" {
		return absent, nil
	}
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil || n < minimum || n > maximum {
		return 0, wire.InField(name, wire.Errorf(wire.CodeInvalidArgument, "%q is out of range: give %d to %d", Clip(s), minimum, maximum))
	}
	return n, nil
}

// CheckOptional is like Check but accepts an empty name.
func CheckOptional[T interface {
	~string
	validator
}](field string, name T) error {
	if name == "" {
		return nil
	}
	return Check(field, name)
}

// NotOf returns the error for a frame of another source.
func NotOf(k wire.FrameKey, source wire.SourceID) error {
	return wire.Errorf(wire.CodeInvalidArgument, "%q belongs to source %q, not %q", k, k.Source(), Clip(string(source)))
}
