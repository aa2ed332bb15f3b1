package reststore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/lib/listing"
	"github.com/framedb/framedb/internal/memory/replicawait"
	"github.com/framedb/framedb/internal/transfer/localconn"
)

// Config names an instance and the agent through which to reach it.
type Config struct {
	// Base is the agent's URL, such as "http://127.0.0.1:5000".
	Base string
	// HTTP sends the requests. It must have no Timeout, because transfers can be long. If its
	// transport has an ExpectContinueTimeout, a refused conditional upload sends no body. With the transport
	// of a client on the agent's unix socket, gets, puts, stats and deletes use its local connections.
	HTTP *http.Client
	ID   wire.FrameDBID
}

// Backend accesses the objects of one instance. It starts no goroutines. It resumes
// interrupted downloads, but retries nothing else.
//
// Its methods can return the errors of objects.Backend and any error of the agent. In the
// agent's errors, Field names the HTTP header.
type Backend struct {
	http *http.Client
	base string // URL of the instance's objects, without a trailing slash
	id   wire.FrameDBID
	bufs *buffers.Pool
	// local is nil unless the transport is that of a client.
	local *localconn.Pool
}

var _ objects.Backend = (*Backend)(nil)

// New makes the backend; it does not dial.
func New(cfg Config) *Backend {
	base := cfg.Base + "/v1/framedbs/" + url.PathEscape(string(cfg.ID)) + "/objects"
	return &Backend{bufs: new(buffers.Pool), http: cfg.HTTP, base: base, id: cfg.ID, local: localConnectionsOf(cfg.HTTP)}
}

// maxFailure limits the bytes read from an error response.
const maxFailure = 64 << 10

// Stat returns an object's metadata.
func (b *Backend) Stat(ctx context.Context, key objects.Key) (objects.Info, error) {
	if info, isDone, err := b.statLocally(ctx, key); isDone {
		return info, err
	}

	res, err := b.do(ctx, http.MethodHead, key, nil)
	if err != nil {
		return objects.Info{}, err
	}
	res.Body.Close()
	return infoOf(key, res)
}

// List asks for a page.
func (b *Backend) List(ctx context.Context, opts objects.ListOptions) (page objects.Page, err error) {
	q := url.Values{"prefix": {opts.Prefix}, "cursor": {opts.Cursor}, "limit": {strconv.Itoa(opts.Limit)}}
	if opts.After != "" {
		q.Set("after", opts.After)
	}
	if opts.Delimiter == "/" {
		q.Set("delimiter", "/") // the agent then skips the keys inside folders; it refuses some other delimiters
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, b.base+"?"+q.Encode(), nil)
	if err != nil {
		return page, badRequest(err)
	}
	res, err := b.send(req)
	if err != nil {
		return page, err
	}
	defer res.Body.Close()
	if err := json.NewDecoder(res.Body).Decode(&page); err != nil {
		return page, broken(ctx, err)
	}

	page.Folders = slices.DeleteFunc(page.Folders, func(folder string) bool { return folder <= opts.After })
	return listing.Group(page, opts), nil
}

// ListSorted always fails with ErrForbidden.
func (b *Backend) ListSorted(context.Context, objects.ListOptions) (objects.Page, error) {
	return objects.Page{}, unsupported("sorted listings")
}

// Hidden always fails with ErrForbidden.
func (b *Backend) Hidden(context.Context) (objects.Backend, error) {
	return nil, unsupported("hidden objects")
}

func unsupported(feature string) error {
	return wire.Errorf(wire.CodeForbidden, "%s need a direct connection to the instance", feature)
}

// CanWaitForReplicas leaves the refusal to the agent, which knows the kind of the instance.
func (b *Backend) CanWaitForReplicas() bool { return true }

// Delete removes an object.
func (b *Backend) Delete(ctx context.Context, key objects.Key, opts objects.DeleteOptions) error {
	if isDone, err := b.deleteLocally(ctx, key, opts); isDone {
		return err
	}

	wait := replicawait.For(opts.Replicas, opts.ReplicaTimeout)
	res, err := b.do(ctx, http.MethodDelete, key, func(req *http.Request) {
		setCondition(req.Header, opts.Condition)
		req.URL.RawQuery = wait.Query().Encode()
	})
	if err != nil {
		if errors.Is(err, errNoAnswer) && !neverSent(err) {
			return unknown(err)
		}
		return err
	}
	return res.Body.Close()
}

// Sweep always fails: agents sweep on their own schedule.
//
// Errors: ErrForbidden.
func (b *Backend) Sweep(context.Context, objects.SweepAges) (objects.Swept, error) {
	return objects.Swept{}, wire.Errorf(wire.CodeForbidden, "the REST API does not support sweeping objects")
}

// Close closes idle connections.
func (b *Backend) Close() error {
	b.http.CloseIdleConnections()
	return nil
}

// do sends a request without a body to an object's URL.
func (b *Backend) do(ctx context.Context, method string, key objects.Key, prepare func(*http.Request)) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, b.base+"/"+escapeKey(key), nil)
	if err != nil {
		return nil, badRequest(err)
	}
	if prepare != nil {
		prepare(req)
	}
	return b.send(req)
}

// send returns a successful response, whose body the caller must close.
//
// Errors: any error from the agent; errNoAnswer, which is an ErrUnavailable.
func (b *Backend) send(req *http.Request) (*http.Response, error) {
	res, err := b.http.Do(req)
	if err != nil {
		return nil, broken(req.Context(), err)
	}
	if res.StatusCode < http.StatusMultipleChoices {
		return res, nil
	}
	defer res.Body.Close()
	return nil, failureOf(res)
}

// failureOf returns the error in a response. A response without an error code is not from
// an agent.
func failureOf(res *http.Response) error {
	body, _ := io.ReadAll(io.LimitReader(res.Body, maxFailure))
	var f wire.Failure
	if json.Unmarshal(body, &f) == nil && f.Code != "" {
		f.Error.RetryAfter = time.Duration(f.RetryAfterMS) * time.Millisecond
		return &f.Error
	}
	if code := wire.Code(res.Header.Get(wire.HeaderCode)); code != "" { // a HEAD response has no body
		e := wire.Errorf(code, "the agent answers %s", code)
		if message, _ := url.PathUnescape(res.Header.Get(wire.HeaderMessage)); message != "" {
			e.Message = message
		}
		e.Field = res.Header.Get(wire.HeaderField)
		return e
	}
	return wire.Errorf(wire.CodeInternal, "the server answered %s, which is not from FrameDB: is the address right?", res.Status)
}

// errNoAnswer is returned when the agent does not respond. It is wrapped, because a bare wire.Error would also
// match the agent's own ErrUnavailable, which says that nothing has changed.
var errNoAnswer = fmt.Errorf("%w", wire.Errorf(wire.CodeUnavailable, "the agent does not answer"))

// broken returns the error for an unanswered request.
func broken(ctx context.Context, err error) error {
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return join(wire.Errorf(wire.CodeTimeout, "timed out"), ctx.Err())
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return join(errNoAnswer, err)
}

// unknown returns the error for a change that was sent but not confirmed.
func unknown(err error) error {
	return wire.Errorf(wire.CodeOutcomeUnknown, "the change may or may not have been applied: %v", err)
}

// neverSent reports whether dialing failed.
func neverSent(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

// escapeKey escapes a key as a single path segment.
func escapeKey(key objects.Key) string { return url.PathEscape(string(key)) }

func badRequest(err error) error { return wire.Errorf(wire.CodeInvalidArgument, "%v", err) }

type codedError struct{ code, cause error }

func join(code, cause error) error    { return &codedError{code, cause} }
func (j *codedError) Error() string   { return j.code.Error() + ": " + j.cause.Error() }
func (j *codedError) Unwrap() []error { return []error{j.code, j.cause} }
func setCondition(h http.Header, cond objects.Condition) {
	if cond.IfAbsent {
		h.Set("If-None-Match", "*")
	}
	var tags []string
	for _, sum := range cond.IfMatch {
		tags = append(tags, sum.ETag())
	}
	if cond.IfPresent && tags == nil {
		tags = []string{"*"}
	}
	if tags != nil {
		h.Set("If-Match", strings.Join(tags, ", "))
	}
}

// infoOf reads the headers of an object.
func infoOf(key objects.Key, res *http.Response) (info objects.Info, err error) {
	h := res.Header
	info = objects.Info{Key: key, Size: res.ContentLength, ContentType: h.Get("Content-Type"), Foreign: h.Get(wire.HeaderForeign) == "true"}
	info.Linked = h.Get(wire.HeaderLinked) == "true"
	if info.Sum, err = objects.ParseSum(h.Get(wire.HeaderChecksum)); err != nil || info.Size < 0 {
		return info, wire.Errorf(wire.CodeInternal, "the answer has no checksum or no length: is the address right?")
	}
	for name, values := range h {
		if short, own := strings.CutPrefix(name, wire.HeaderMetaPrefix); own {
			if info.User == nil {
				info.User = map[string]string{}
			}
			info.User[strings.ToLower(short)] = values[0]
		}
	}
	for name, at := range map[string]*time.Time{wire.HeaderCreated: &info.Created, wire.HeaderModified: &info.Modified, wire.HeaderExpires: &info.Expires} {
		if text := h.Get(name); text != "" {
			if *at, err = time.Parse(wire.TimeFormat, text); err != nil {
				return info, wire.Errorf(wire.CodeInternal, "the header %s is not a valid time: %v", name, err)
			}
		}
	}
	return info, nil
}

// stored decodes the object's metadata from the response to a put or copy.
func stored(res *http.Response) (info objects.Info, err error) {
	defer res.Body.Close()
	if err := json.NewDecoder(res.Body).Decode(&info); err != nil {
		return info, unknown(err)
	}
	return info, nil
}
