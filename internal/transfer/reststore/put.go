package reststore

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"sync"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/replicawait"
)

// Put uses chunked encoding with the checksum in a trailer. The announced size and
// checksum can be verified only at the end of src, and the agent must not see a complete
// body before that.
func (b *Backend) Put(ctx context.Context, key objects.Key, src *objects.Source, opts objects.PutOptions) (info objects.Info, err error) {
	if opts.UserAtEnd != nil {
		return info, wire.Errorf(wire.CodeForbidden, "the REST API does not accept metadata after the last byte")
	}
	if err := src.AllowBucketSize(); err != nil { // the agent knows the instance's own limit
		return info, err
	}
	if info, isDone, err := b.putLocally(ctx, key, src, opts); isDone {
		return info, err
	}

	body := &body{ctx: ctx, src: src}
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, b.base+"/"+escapeKey(key), body)
	if err != nil {
		return info, badRequest(err)
	}
	wait := replicawait.For(opts.Replicas, opts.ReplicaTimeout)
	req.URL.RawQuery = wait.Query().Encode()
	req.ContentLength = -1
	req.Trailer = http.Header{wire.HeaderChecksum: nil}
	body.trailer = req.Trailer
	putHeaders(req.Header, opts)
	if size := src.Announced(); size >= 0 {
		req.Header.Set(wire.HeaderSize, strconv.FormatInt(size, 10))
	}
	res, err := b.send(req)
	ended, failed := body.stop()
	switch {
	case err == nil:
		return stored(res)
	case replicawait.IsUnconfirmed(err):
		return info, err
	case failed != nil:
		return info, failed
	case ended && errors.Is(err, errNoAnswer), ended && ctx.Err() != nil:
		return info, unknown(err)
	}
	return info, err
}

func putHeaders(h http.Header, opts objects.PutOptions) {
	if opts.ContentType != "" {
		h.Set("Content-Type", opts.ContentType)
	}
	for name, value := range opts.User {
		h.Set(wire.HeaderMetaPrefix+name, value)
	}
	if opts.TTL > 0 {
		h.Set(wire.HeaderTTL, opts.TTL.String())
	}
	if opts.Checksum != nil {
		h.Set(wire.HeaderChecksum, opts.Checksum.String())
	}
	setCondition(h, opts.Condition)
	if !opts.Always() {
		h.Set("Expect", "100-continue")
	}
}

// body is the request body of an upload. net/http reads it in a goroutine that may outlive
// the request.
type body struct {
	ctx     context.Context // from Put
	mu      sync.Mutex      // held during Read
	src     *objects.Source
	trailer http.Header
	ended   bool
	stopped bool
	err     error
}

func (b *body) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stopped {
		return 0, http.ErrBodyReadAfterClose
	}
	n, err := b.src.Read(p)
	if b.ctx.Err() != nil && b.err == nil {
		err = b.ctx.Err() // keep the agent from seeing a complete body
	}
	switch {
	case err == io.EOF:
		b.ended = true
		b.trailer.Set(wire.HeaderChecksum, b.src.Sum().String())
	case err != nil:
		b.err = err
	}
	return n, err
}

func (b *body) Close() error { return nil }

// stop waits for a read in progress and prevents further reads. It reports how the source
// ended.
func (b *body) stop() (ended bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stopped = true
	return b.ended, b.err
}
