package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// The backoff grows from firstPause to maxPause with ±50 % jitter. Clients find a
// restarted agent within about a second, but do not all retry at once.
const (
	firstPause = 50 * time.Millisecond
	maxPause   = time.Second
	forever    = time.Duration(math.MaxInt64) // retry without a time limit
)

// doJSON sends a request and decodes the answer.
func doJSON[T any](ctx context.Context, c *Client, r request) (T, error) {
	var v T
	body, err := c.send(ctx, r)
	if err != nil {
		return v, err
	}
	if err := json.Unmarshal(body, &v); err != nil {
		return v, wire.Errorf(wire.CodeInternal, "cannot read the answer to %s %s: %v", r.method, r.path, err)
	}
	return v, nil
}

// send retries a request across agents until it succeeds, fails permanently, RetryFor
// passes or ctx ends. All attempts of a mutation share one request ID, unless it must not
// be retried.
func (c *Client) send(ctx context.Context, r request) ([]byte, error) {
	return c.sendFor(ctx, r, c.cfg.RetryFor)
}

func (c *Client) sendFor(ctx context.Context, r request, limit time.Duration) ([]byte, error) {
	if r.err != nil {
		return nil, r.err
	}
	var id wire.RequestID
	if r.changes() && !r.once && !r.ownIDs { // net/http itself retries requests with an ID
		if id = requestID(ctx); id.Validate() != nil {
			return nil, id.Validate()
		}
	}
	if !r.changes() && ctx.Value(consistentKey{}) != nil {
		r = r.with("consistent", "true")
	}
	choose := c.agents.current
	if r.anyVersion {
		choose = c.agents.choose
	}

	pauses := newBackoff(limit, maxPause)
	pauses.wait = r.wait
	unknown := false // an attempt may have taken effect
	for {
		agent, err := choose(ctx)
		if err != nil {
			if !errors.Is(err, errOlderAgent) && pauses.next(ctx, 1, 0) {
				continue
			}
			return nil, callError(ctx, err, unknown)
		}

		agent = cmp.Or(r.only, agent)
		start := time.Now()
		var body []byte
		if r.readsState {
			body, err = c.tryRead(ctx, agent, r)
		} else {
			body, err = c.try(ctx, agent, r, id)
		}
		if err == nil {
			return body, nil
		}
		shouldRetry, after := retryable(err)
		if !shouldRetry && ctx.Err() == nil {
			return nil, err // the outcome is known, because agents deduplicate by request ID
		}
		unknown = unknown || r.changes() && mayHaveApplied(err)
		c.log.Info("call failed", "method", r.method, "path", r.path, "agent", agent.addr, "err", err)
		pauses.attempted(time.Since(start))
		tries := c.agents.markFailed(ctx, agent, err)
		if unknown && r.once || !pauses.next(ctx, tries, after) {
			return nil, callError(ctx, err, unknown)
		}
	}
}

// try makes one attempt at one agent and returns the response body. It abandons a
// retryable request if the agent becomes unresponsive.
func (c *Client) try(ctx context.Context, a *agent, r request, id wire.RequestID) ([]byte, error) {
	body, length := r.payload()
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout+r.wait+time.Duration(length)*sendTime)
	defer cancel()
	if !r.once {
		var release func()
		ctx, release = c.agents.guard(ctx, a, guardInterval)
		defer release()
	}
	req, err := http.NewRequestWithContext(ctx, r.method, r.url(a.base), body)
	if err != nil {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "%v", err)
	}
	if r.open != nil {
		req.GetBody = func() (io.ReadCloser, error) {
			body, _ := r.open()
			return io.NopCloser(body), nil
		}
	}
	if r.media != "" {
		req.ContentLength = length
		req.Header.Set("Content-Type", r.media)
	}
	if r.meta != "" {
		req.Header.Set(wire.HeaderFrameMeta, r.meta)
	}
	if id != "" {
		req.Header.Set(wire.HeaderRequestID, string(id))
	}
	if !r.changes() || !c.cfg.AwaitApplied {
		c.written.setMinIndex(req)
	}
	res, err := a.do(req)
	if err != nil {
		return nil, newTransportError(a.addr, cause(ctx, err))
	}
	defer res.Body.Close()
	if r.freshness != nil {
		*r.freshness = freshnessOf(res.Header)
	}
	if res.StatusCode >= http.StatusBadRequest {
		return nil, errorOfResponse(a, res)
	}
	answer, err := io.ReadAll(res.Body)
	if err != nil {
		return nil, &transportError{addr: a.addr, err: cause(ctx, err), sent: true}
	}
	if r.changes() {
		c.written.update(res)
	}
	return answer, nil
}

// writeIndex is the Raft index of the client's latest change. Requests send it in
// wire.HeaderMinIndex, so the client reads its own writes at every agent. On a mutation,
// that header lets the agent respond before it has applied the change locally.
type writeIndex struct{ index atomic.Uint64 }

func (w *writeIndex) setMinIndex(req *http.Request) {
	if n := w.index.Load(); n > 0 || req.Method != http.MethodGet {
		req.Header.Set(wire.HeaderMinIndex, strconv.FormatUint(n, 10))
	}
}

func (w *writeIndex) update(res *http.Response) {
	n, _ := strconv.ParseUint(res.Header.Get(wire.HeaderIndex), 10, 64) // 0 if the store was not changed
	for old := w.index.Load(); n > old && !w.index.CompareAndSwap(old, n); old = w.index.Load() {
	}
}

// errorOfResponse converts an error response to an error. A response that is not from an agent
// counts as a transport error if it has a 5xx status or comes from a discovered address. A
// proxy sends a 5xx without knowing the outcome of the request.
func errorOfResponse(a *agent, res *http.Response) error {
	e, fromAgent := responseError(res)
	if e.Code == wire.CodeWrongDeployment {
		return &transportError{addr: a.addr, err: e} // treat it as unreachable
	}
	if !fromAgent && (res.StatusCode >= http.StatusInternalServerError || a.deployment != "") {
		return &transportError{addr: a.addr, err: e, sent: true}
	}
	return e
}

// backoff paces the attempts of one call.
type backoff struct {
	grow  retry.Backoff
	limit time.Duration
	wait  time.Duration // what is left of the wait that the caller has asked for
	until time.Time     // zero before the first failure
	tries int           // since the last pause
}

func newBackoff(limit, longest time.Duration) *backoff {
	return &backoff{grow: retry.NewBackoff(firstPause, longest), limit: limit}
}

// attempted records how long a failed attempt took. A requested wait does not count against the
// limit, because a few short failures that lie minutes apart would end it.
func (p *backoff) attempted(took time.Duration) {
	waited := min(took, p.wait)
	p.wait -= waited
	if !p.until.IsZero() {
		p.until = p.until.Add(waited)
	}
}

// next waits for the next attempt. It returns false if ctx ends or the pause would exceed
// the limit. tries is the number of attempts that run without a pause, each at a different
// agent. after is the pause that the server requested; if it is 0, next backs off
// exponentially.
func (p *backoff) next(ctx context.Context, tries int, after time.Duration) bool {
	if p.until.IsZero() {
		p.until = time.Now().Add(p.limit)
	}
	if p.tries++; p.tries < tries {
		return ctx.Err() == nil
	}
	p.tries = 0
	pause := after + time.Duration(rand.Int64N(int64(after/4)+1))
	if after == 0 {
		pause = p.grow.NextBackOff()
	}
	if p.limit != forever && time.Now().Add(pause).After(p.until) {
		return false
	}
	return retry.Sleep(ctx, pause)
}
