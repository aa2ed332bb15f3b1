// Package s3 serves the S3 API over the object stores of instances. Each persistent instance
// and each cluster is a bucket.
package s3

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"runtime/debug"
	"strings"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/objectguard"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/httpapi/web/traffic"
	"github.com/framedb/framedb/internal/persistent/buckets"
)

// Config configures a Handler.
type Config struct {
	// Store says which instances exist, and Objects opens one.
	Store   control.Store
	Objects interface {
		Store(wire.FrameDBID) *objects.Store
	}
	// URL is the endpoint's own. Domains are further host names, below which buckets have theirs.
	URL     string
	Domains []string
	// Origins are the web origins whose pages may use the endpoint, or "*".
	Origins []string
	Tokens  *web.Tokens
	// Web has the REST API's metrics, audit log and checks.
	Web     *web.Server
	Control *control.Service
	Traffic *traffic.Meter
	// Memory counts the bytes that transfers of objects hold, also those of the REST API.
	Memory *web.Budget
	Guard  *objectguard.Guard
	Logger *slog.Logger
	// Buckets changes metadata without a copy, and opens the databases of buckets. It may be nil if there is no bucket.
	Buckets *buckets.Service
	// Stopping is canceled when the agent's shutdown begins.
	Stopping context.Context
}

// Handler serves the S3 API. Any agent can answer any request.
type Handler struct {
	cfg         Config
	completions singleflight.Group
}

// New returns a Handler.
func New(cfg Config) *Handler { return &Handler{cfg: cfg} }

// unreadBodyTimeout limits the wait for a body that the call does not read.
const unreadBodyTimeout = 30 * time.Second

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := &call{cfg: &h.cfg, completions: &h.completions, ctx: r.Context(), w: w, r: r}
	done := h.cfg.Web.Track(r)
	start, outcome := time.Now(), traffic.Answered
	defer func() {
		if p := recover(); p != nil {
			h.cfg.Logger.Error("handler panicked", "method", r.Method, "path", r.URL.Path, "panic", p, "stack", string(debug.Stack()))
			c.fail(internalFault())
		}
		c.release()
		c.audit()
		c.series.Finish(outcome, c.status, time.Since(start))
		if c.op == nil {
			done("", "s3:unknown", c.caller.Name, c.status)
		} else {
			done(c.op.method, "s3:"+c.op.name, c.caller.Name, c.status)
		}
	}()
	if r.ContentLength != 0 {
		http.NewResponseController(w).SetReadDeadline(time.Now().Add(unreadBodyTimeout))
	}
	if err := c.run(); err != nil {
		outcome = traffic.Failed(c.ctx)
		c.fail(c.explain(err))
		c.release()
		web.LingerAfterRefusal(w, r, c.status)
	} else if c.status == 0 {
		c.writeHeader(http.StatusOK)
	}
}

// run checks the request and calls its operation.
func (c *call) run() (err error) {
	fromAllowedPage := c.allowOrigin()
	if isPreflight(c.r) {
		return c.preflight(fromAllowedPage)
	}
	if c.query, err = url.ParseQuery(c.r.URL.RawQuery); err != nil {
		return invalidArgument.errorf("the query is not valid: %.200s", err)
	}
	at := c.parseAddress()
	if at == onBucket && c.r.Method == http.MethodPost && strings.HasPrefix(strings.ToLower(c.r.Header.Get("Content-Type")), "multipart/form-data") {
		return notImplemented.errorf("FrameDB does not support uploads from a form: use a presigned PUT")
	}
	err = c.authenticate(at, fromAllowedPage)
	c.takeHeadersFromQuery()
	c.op = findOperation(c.r, at, c.query)
	if c.op != nil && at != onService {
		c.series = c.cfg.Traffic.Series(wire.FrameDBID(c.bucket), traffic.S3, c.op.countsAs())
	}
	switch unclear := c.checkAddress(); {
	case err != nil:
		return err
	case unclear != nil:
		return unclear
	case c.op == nil:
		return notImplemented.errorf("FrameDB does not support this %.16s call", c.r.Method)
	case c.caller.Role < c.op.role():
		return accessDenied.errorf("%s needs the role %s, and %s", c.op.name, c.op.role(), c.caller.Describe())
	case c.op.role() == web.Admin && !c.caller.IsVouchedFor(c.r):
		return accessDenied.errorf("a caller on another machine needs an admin's token for %s: sign with such a token", c.op.name)
	}
	if err := cmp.Or(c.op.checkSupported(c.r.Header, c.query), c.cfg.Web.CheckReady()); err != nil {
		return err
	}
	if at != onService && c.op.name != "CreateBucket" {
		if c.store, err = c.openBucket(c.bucket); err != nil {
			return err
		}
	}
	if at == onObject {
		if err := c.allowTarget(c.key); err != nil {
			return err
		}
	}
	return c.op.handle(c)
}

func checkKey(key objects.Key) error {
	if len(key) > objects.MaxKey {
		return keyTooLong.errorf("the key has %d bytes: at most %d are allowed", len(key), objects.MaxKey)
	}
	return key.Validate()
}

// allowKey checks that a key is valid, and that it is no frame that the token may not reach.
func (c *call) allowKey(key objects.Key) error { return cmp.Or(checkKey(key), c.caller.Scope.Key(key)) }

// allowTarget is allowKey for a key of the request's bucket, which the call may change.
func (c *call) allowTarget(key objects.Key) error {
	if c.op.role() == web.Reader {
		return c.allowKey(key)
	}
	if err := checkKey(key); err != nil {
		return err
	}
	return c.cfg.Guard.CheckChange(c.caller.Scope, wire.FrameDBID(c.bucket), key)
}

// put is the one way in which a call writes bytes. store is c.store or its hidden key space.
func (c *call) put(store *objects.Store, key objects.Key, from objectguard.Source, body io.Reader, opts objects.PutOptions) (objects.Info, error) {
	write := objectguard.Write{Scope: c.caller.Scope, Into: wire.FrameDBID(c.bucket), Size: -1, From: from}
	if opts.Size != nil {
		write.Size = *opts.Size
	}

	admitted, err := c.cfg.Guard.Admit(c.ctx, write)
	if err != nil {
		return objects.Info{}, err
	}
	defer admitted.Release()

	return store.Put(c.ctx, key, admitted.Reader(body), opts)
}

// takeHeadersFromQuery applies the headers that a presigned URL carries in its query.
func (c *call) takeHeadersFromQuery() {
	isV2 := isPresignedV2(c.r.Header, c.query)
	for name, values := range c.query {
		if isAmzName(name) {
			c.r.Header[http.CanonicalHeaderKey(name)] = values
		} else if isV2 && isHeaderV2(strings.ToLower(name)) {
			c.r.Header[http.CanonicalHeaderKey(name)] = values
			c.query.Del(name) // no call has such a parameter
		}
	}
}

// audit logs a deletion, or the request for a new bucket. Requests without a valid signature are
// left out, so that strangers cannot fill the disk.
func (c *call) audit() {
	if c.op == nil || !(c.op.deletes() || c.addsBucket) || c.caller.Role == 0 || (c.caller.IsAnonymous && c.caller.Role < web.Writer) {
		return
	}
	request := map[string]any{"s3": c.op.name}
	if c.bucketInHost {
		request["bucket"] = c.bucket
	}
	if c.deleted != nil {
		request["deleted"] = c.deleted
	}
	if c.rules != nil {
		request["expire"] = c.rules
	}
	c.cfg.Web.Audit(c.r, c.caller.Name, request, c.status)
}
