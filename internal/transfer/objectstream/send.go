package objectstream

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// ErrNotTaken is wrapped by the error of a stream of which the agent has certainly stored nothing.
var ErrNotTaken = errors.New("the agent has not taken the stream")

// Send sends one or more uploads to the agent at the URL base. Of opts, it uses the user metadata, the
// TTL and IfAbsent, which apply to each object.
//
// Errors: ErrNotTaken. After any other, some objects may be stored.
func Send(ctx context.Context, web *http.Client, base string, id wire.FrameDBID, stream []byte, opts objects.PutOptions) (Receipt, error) {
	target := base + "/v1/framedbs/" + url.PathEscape(string(id)) + "/put-many"
	body := &watchedBody{rest: bytes.NewReader(stream)}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, target, body)
	if err != nil {
		return Receipt{}, fmt.Errorf("%w: %w", ErrNotTaken, err)
	}
	req.ContentLength = int64(len(stream))
	setHeaders(req.Header, opts)

	res, err := web.Do(req)
	if err != nil && !body.isBegun.Load() {
		return Receipt{}, fmt.Errorf("%w: %w", ErrNotTaken, err)
	} else if err != nil {
		return Receipt{}, err
	}
	defer res.Body.Close()

	switch status := res.StatusCode; {
	case (status >= http.StatusBadRequest && status < http.StatusInternalServerError) || !body.isBegun.Load():
		return Receipt{}, fmt.Errorf("%w: %s", ErrNotTaken, res.Status)
	case status != http.StatusOK && status != http.StatusMultiStatus: // a proxy may have lost the receipt
		return Receipt{}, fmt.Errorf("the answer to a stream of objects is %s", res.Status)
	}

	var receipt Receipt
	if err := json.NewDecoder(res.Body).Decode(&receipt); err != nil {
		return Receipt{}, fmt.Errorf("read the receipt: %w", err)
	}
	return receipt, nil
}

// watchedBody tells whether any byte of a request may have left.
type watchedBody struct {
	rest    io.Reader
	isBegun atomic.Bool
}

func (b *watchedBody) Read(p []byte) (int, error) {
	b.isBegun.Store(true)
	return b.rest.Read(p)
}

func setHeaders(h http.Header, opts objects.PutOptions) {
	h.Set("Content-Type", ContentType)
	for name, value := range opts.User {
		h.Set(wire.HeaderMetaPrefix+name, value)
	}
	if opts.TTL != 0 {
		h.Set(wire.HeaderTTL, opts.TTL.String())
	}
	if opts.IfAbsent {
		h.Set("If-None-Match", "*")
	}
}
