package client

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/replicawait"
)

// request describes one call of the v1 API. Its builder methods return modified copies.
type request struct {
	method string
	path   string // escaped
	query  url.Values
	body   []byte // nil: none
	media  string // content type of body
	meta   string // JSON for wire.HeaderFrameMeta
	// open, if set, returns a new reader and the length of the body for each attempt.
	open func() (io.Reader, int64)
	// ownIDs means that the body carries its own idempotency keys.
	ownIDs bool
	// wait is how long the agent was asked to wait before it answers.
	wait time.Duration
	// readsState means that every agent answers alike, from its copy of the replicated state.
	readsState bool
	// freshness, if not nil, receives that of each answer.
	freshness *freshness
	// only, if not nil, is the one agent that can answer.
	only *agent
	// anyVersion means that the call only describes the agents, and so works with an older one.
	anyVersion bool
	// once forbids a retry after an unknown outcome.
	once bool
	// err is the first validation error. It prevents sending.
	err error
}

func newRequest(method, path string) request { return request{method: method, path: path} }

// stateRead returns a read that may leave an agent without a leader.
func stateRead(path string) request {
	return request{method: http.MethodGet, path: path, readsState: true}
}

// ofAnyVersion lets an older agent answer. framedb status and framedb doctor need that before an upgrade.
func (r request) ofAnyVersion() request {
	r.anyVersion = true
	return r
}

// at validates a name and appends it to the path. Invalid names such as "" and ".." could
// select another route.
func (r request) at(name interface{ Validate() error }) request {
	if err := name.Validate(); err != nil {
		return r.fail(err)
	}
	return r.sub(fmt.Sprint(name))
}

// sub escapes and appends a path element.
func (r request) sub(element string) request {
	r.path += "/" + url.PathEscape(element)
	return r
}

// with adds a query parameter; an empty value is left out.
func (r request) with(key, value string) request {
	if value == "" {
		return r
	}
	query := url.Values{key: {value}}
	for k, v := range r.query {
		query[k] = v
	}
	r.query = query
	return r
}

func (r request) withInt(key string, n int64) request {
	return r.with(key, strconv.FormatInt(n, 10))
}

// waiting asks the agent to wait up to d, rounded to milliseconds.
func (r request) waiting(d time.Duration) request {
	d = max(d, 0).Round(time.Millisecond)
	r.wait = d
	return r.with("wait", d.String())
}

// replicated asks the agent to wait for replicas.
func (r request) replicated(wait replicawait.Wait) request {
	r.wait = wait.Longest()
	for key, values := range wait.Query() {
		r = r.with(key, values[0])
	}
	return r.fail(wait.Validate())
}

func (r request) json(v any) request {
	body, err := json.Marshal(v)
	if err != nil {
		return r.fail(wire.Errorf(wire.CodeInvalidArgument, "cannot encode the request as JSON: %v", err))
	}
	return r.text(body)
}

// text sets a body that is already JSON.
func (r request) text(body []byte) request {
	r.body, r.media = body, "application/json"
	return r
}

func (r request) raw(data []byte) request {
	r.body, r.media = data, "application/octet-stream"
	return r
}

func (r request) fail(err error) request {
	if r.err == nil {
		r.err = err
	}
	return r
}

// payload returns the body for one attempt and its length.
func (r request) payload() (io.Reader, int64) {
	if r.open != nil {
		return r.open()
	}
	return bytes.NewReader(r.body), int64(len(r.body))
}

// changes reports whether the request is a mutation.
func (r request) changes() bool { return r.method != http.MethodGet }

func (r request) url(base string) string {
	if len(r.query) == 0 {
		return base + r.path
	}
	return base + r.path + "?" + r.query.Encode()
}

// requestID returns the ID set by WithRequestID, or a new one.
func requestID(ctx context.Context) wire.RequestID {
	if id, ok := ctx.Value(requestIDKey{}).(wire.RequestID); ok && id != "" {
		return id
	}
	return NewRequestID()
}

// NewRequestID returns a random ID for [WithRequestID].
func NewRequestID() wire.RequestID { return wire.RequestID(rand.Text()) }
