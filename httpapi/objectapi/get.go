package objectapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// download is an answer to GET.
type download struct {
	info    objects.Info
	reader  *objects.Reader // nil if the client's copy is current
	partial bool
}

// open opens the requested bytes. With ErrRange, got.info still describes the object.
func (at objectRef) open(ctx context.Context, req getRequest) (got download, err error) {
	opts := req.GetOptions
	if req.neverMatches || req.ifNoneMatch != nil || req.ifRange != nil {
		if got.info, err = at.store.Stat(ctx, at.key); err != nil {
			return got, err
		}
		if err := req.check(got.info.Sum); err != nil {
			return got, err
		}
		if req.ifNoneMatch.has(got.info.Sum) {
			return got, nil
		}
	}
	guarded := req.ifRange != nil && opts.Range != nil
	if guarded {
		if !slices.Contains(req.ifRange.strong, got.info.Sum) { // RFC 9110 requires strong comparison
			opts.Range, guarded = nil, false
		} else {
			opts.IfMatch = []objects.Sum{got.info.Sum} // the range applies to this version only
		}
	}
	got.reader, err = at.store.Get(ctx, at.key, opts)
	if guarded && errors.Is(err, wire.ErrPrecondition) { // the object has changed since Stat
		opts.Range, opts.IfMatch = nil, req.IfMatch
		got.reader, err = at.store.Get(ctx, at.key, opts)
	}
	switch {
	case err == nil:
		got.info, got.partial = got.reader.Info(), opts.Range != nil
	case errors.Is(err, wire.ErrRange):
		if info, serr := at.store.Stat(ctx, at.key); serr == nil {
			got.info = info
		}
	}
	return got, err
}

// check evaluates If-Match.
func (r *getRequest) check(sum objects.Sum) error {
	if r.neverMatches {
		return noMatch()
	}
	return objects.Condition{IfMatch: r.IfMatch}.Check(true, sum)
}

func noMatch() error {
	return wire.Errorf(wire.CodePrecondition, "the object under this key has another checksum")
}

// send streams the object. The headers go out with the first bytes, so corruption found
// before that gets an error status. Corruption found later closes the connection before
// Content-Length is reached.
func (d *download) send(c *gin.Context) error {
	out := web.NewSender(c.Writer, func() { d.begin(c) }).CountIn(web.SeriesOf(c))
	_, err := d.reader.WriteTo(out)
	if err == nil && !out.Begun() {
		d.begin(c)
		c.Writer.WriteHeaderNow()
	}
	return err
}

func (d *download) begin(c *gin.Context) {
	h := c.Writer.Header()
	objectHeaders(h, &d.info)
	off, n := d.reader.Section()
	h.Set("Content-Length", strconv.FormatInt(n, 10))
	status := http.StatusOK
	if d.partial {
		status = http.StatusPartialContent
		h.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", off, off+n-1, d.info.Size))
	}
	c.Writer.WriteHeader(status)
}
