package client

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/replicawait"
)

// The methods in this file access frames through an agent, which costs a copy and a hop.
// Programs that can reach Redis directly should use FrameDB.

const framesPath = "/v1/frames"

// ListFrames returns a page of up to limit (1..MaxPage) frames of a source. An empty tag
// selects the source's first mapping. To continue, pass the page's Next as cursor. Next is
// empty on the last page.
//
// Errors: ErrNotFound (no such mapping), ErrUnavailable (Redis does not
// answer), ErrInvalidArgument.
func (c *Client) ListFrames(ctx context.Context, source wire.SourceID, tag wire.NodeTag, cursor string, limit int) (wire.FramePage, error) {
	r := newRequest(http.MethodGet, framesPath).at(source).
		with("node_tag", string(tag)).with("cursor", cursor).withInt("limit", int64(limit))
	return doJSON[wire.FramePage](ctx, c, r)
}

// ReadFrame returns the bytes of one data key.
//
// Errors: ErrNotFound (no such mapping or key), ErrUnavailable (Redis does not
// answer), ErrInvalidArgument.
func (c *Client) ReadFrame(ctx context.Context, source wire.SourceID, tag wire.NodeTag, key string) ([]byte, error) {
	r := newRequest(http.MethodGet, framesPath).at(source).key(key).with("node_tag", string(tag))
	return c.send(ctx, r)
}

// WriteFrame atomically stores one size of a frame and its reference count. It does not
// retry after an unknown outcome, because that could recreate a frame that readers have
// already released.
//
// Errors: ErrNotFound (no such mapping), ErrUnavailable (not stored),
// ErrOutcomeUnknown, ErrTooLarge, ErrOverloaded (maxmemory is reached).
func (c *Client) WriteFrame(ctx context.Context, frame wire.FrameKey, size string, tag wire.NodeTag, count int64, data []byte) (wire.PutFrame, error) {
	return c.WriteFrameTelling(ctx, frame, size, tag, count, data, frames.PutOptions{})
}

// WriteFrameTelling is like [Client.WriteFrame], but also passes the Time, Format and Meta
// of opts to consumers.
func (c *Client) WriteFrameTelling(ctx context.Context, frame wire.FrameKey, size string, tag wire.NodeTag, count int64, data []byte, opts frames.PutOptions) (wire.PutFrame, error) {
	r := newRequest(http.MethodPut, framesPath).at(frame.Source()).key(frame.String()).key(size).
		with("node_tag", string(tag)).withInt("count", count).with("format", opts.Format).raw(data)
	if !opts.Time.IsZero() {
		r = r.with("time", opts.Time.Format(time.RFC3339Nano))
	}
	r.meta, r.once = wire.ASCII(opts.Meta), true
	return doJSON[wire.PutFrame](ctx, c, r)
}

// DecrementFrames atomically lowers the reference counts of a source's frames. Use
// [WithRequestID] to retry safely after ErrOutcomeUnknown.
//
// Errors: ErrNotFound (no such mapping), ErrUnavailable (not applied),
// ErrOutcomeUnknown, ErrInvalidArgument with the field named.
func (c *Client) DecrementFrames(ctx context.Context, source wire.SourceID, d wire.DecrementFrames) ([]wire.Decremented, error) {
	return c.DecrementFramesWith(ctx, source, d, frames.DecrementOptions{})
}

// DecrementFramesWith is like [Client.DecrementFrames], but can wait for replicas.
//
// ErrUnavailable with Field "replicas" means that the master has applied the batch, but too few
// replicas confirmed it in time.
func (c *Client) DecrementFramesWith(ctx context.Context, source wire.SourceID, d wire.DecrementFrames, opts frames.DecrementOptions) ([]wire.Decremented, error) {
	r := newRequest(http.MethodPost, framesPath).at(source).sub("decr").text(d.AppendJSON(nil))
	return c.decrement(ctx, r.replicated(replicawait.For(opts.Replicas, opts.ReplicaTimeout)))
}

// decrement sends a request whose response is a wire.DecrementResults.
func (c *Client) decrement(ctx context.Context, r request) ([]wire.Decremented, error) {
	body, err := c.send(ctx, r)
	if err != nil {
		return nil, err
	}
	res, plain := wire.ReadDecrementResults(body)
	if !plain {
		if err := json.Unmarshal(body, &res); err != nil {
			return nil, wire.Errorf(wire.CodeInternal, "cannot read the answer to %s %s: %v", r.method, r.path, err)
		}
	}
	return res.Results, nil
}

// RetainFrames atomically adds references to a source's frames, for example for a consumer
// that started late. It changes only positive counts. Use [WithRequestID] to retry safely
// after ErrOutcomeUnknown.
//
// Errors: those of DecrementFrames, ErrOverloaded (maxmemory is reached).
func (c *Client) RetainFrames(ctx context.Context, source wire.SourceID, in wire.RetainFrames) ([]wire.Used, error) {
	res, err := doJSON[wire.UseResults](ctx, c, newRequest(http.MethodPost, framesPath).at(source).sub("retain").json(in))
	return res.Results, err
}

// key appends a Redis key, or part of one, to the path.
func (r request) key(key string) request {
	if key == "" || strings.Trim(key, ".") == "" {
		return r.fail(wire.InField("key", wire.Errorf(wire.CodeInvalidArgument, "%q is not a frame key", key)))
	}
	return r.sub(key)
}
