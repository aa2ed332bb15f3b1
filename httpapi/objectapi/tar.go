package objectapi

import (
	"bufio"
	"context"
	"errors"
	"net/http"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/prefetch"
	"github.com/framedb/framedb/internal/transfer/objecttar"
)

const (
	// A tar's pages grow from firstTarPage to largestTarPage objects, so that a short tar reads little in vain.
	firstTarPage   = 32
	largestTarPage = 256

	tarBuffer = 64 << 10
	// listedMemory is what a listed object takes, apart from its user metadata.
	listedMemory = 1 << 10
)

// tarStream is one answer of GetTar.
type tarStream struct {
	*Service
	c     *gin.Context
	store *objects.Store
	next  objects.ListOptions // the next page
	last  objects.Key         // empty for no bound

	out *bufio.Writer
	tar *objecttar.Writer
	// failed is the object that could not be read.
	failed objects.Key
	// started is true if the answer is a tar, whatever happens.
	started bool
}

// GetTar streams the objects below a prefix. It holds one page of the listing with the bytes of its
// small objects, and one reader of a larger object.
func (s *Service) GetTar(c *gin.Context) (web.Reply, error) {
	t, err := s.newTarStream(c)
	if err != nil {
		return web.Reply{}, err
	}

	for more := true; more && err == nil; {
		more, err = t.sendPage(c.Request.Context())
	}
	if err == nil {
		return web.Reply{Written: true}, web.FirstError(t.tar.Close(), t.out.Flush())
	}
	if !t.started {
		return web.Reply{}, err
	}

	// An error of the connection has no code, and would be logged as a bug. Flush repeats it.
	if t.out.Flush() == nil {
		t.tar.Fail(t.failed, s.cfg.Web.ToWire(c, err))
		t.out.Flush()
		c.Writer.Flush()
	}
	panic(http.ErrAbortHandler) // leaves out the last chunk, so that HTTP clients see the failure too
}

func (s *Service) newTarStream(c *gin.Context) (*tarStream, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return nil, err
	}
	q, err := web.QueryOf(c)
	if err != nil {
		return nil, err
	}
	withCRC, err := web.ParseFlag(q, "crc32")
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"prefix", "after", "last"} {
		if err := checkKeyPart(q.Get(name)); err != nil {
			return nil, wire.InField(name, err)
		}
	}

	sender := web.NewSender(c.Writer, func() { web.StartBody(c, http.StatusOK, objecttar.ContentType) }).CountIn(web.SeriesOf(c))
	out := bufio.NewWriterSize(sender, tarBuffer)
	return &tarStream{
		Service: s, c: c, store: s.cfg.Objects.Store(id), last: objects.Key(q.Get("last")),
		next: objects.ListOptions{Prefix: q.Get("prefix"), After: q.Get("after"), Limit: firstTarPage},
		out:  out, tar: objecttar.NewWriter(out, withCRC),
	}, nil
}

func checkKeyPart(s string) error {
	if len(s) > objects.MaxKey || !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl) {
		return wire.Errorf(wire.CodeInvalidArgument, "%q cannot begin a key: give up to %d bytes of UTF-8 without control characters", web.Clip(s), objects.MaxKey)
	}
	return nil
}

// sendPage sends the next page of the listing, and reports whether another follows.
func (t *tarStream) sendPage(ctx context.Context) (more bool, err error) {
	reserved, err := t.cfg.Memory.Wait(ctx, tarBuffer+prefetch.MaxBytes+int64(t.next.Limit)*(listedMemory+objects.MaxUserBytes))
	if err != nil {
		return false, err
	}
	defer reserved.Release()

	var batch objects.Prefetched
	opts := t.next
	opts.Prefetch = &batch
	page, err := t.store.ListSorted(ctx, opts)
	if err != nil {
		return false, err
	}
	reserved.Resize(tarBuffer + memoryOf(page.Objects, &batch)) // it shrinks

	// Objects that the batch had no room for are listed again, as the start of the next page.
	listed := page.Objects[:len(page.Objects)-batch.Left]
	for _, o := range listed {
		if t.last != "" && o.Key > t.last {
			return false, nil
		}
		if err := t.send(ctx, o, &batch); err != nil {
			return false, err
		}
		t.next.After = string(o.Key)
	}

	t.next.Limit = min(max(2*len(listed), firstTarPage), largestTarPage)
	return page.Next != "" || batch.Left > 0, t.out.Flush()
}

func memoryOf(page []objects.Info, batch *objects.Prefetched) int64 {
	size := 0
	for _, o := range page {
		size += listedMemory + len(batch.Data[o.Key])
		for name, value := range o.User {
			size += len(name) + len(value)
		}
	}
	return int64(size)
}

// send adds a listed object to the tar, unless the token does not allow it or it is gone.
func (t *tarStream) send(ctx context.Context, o objects.Info, batch *objects.Prefetched) error {
	switch {
	case web.Revoked(t.c).Err() != nil:
		return web.RetryableError(wire.CodeUnavailable, "the token has changed or was revoked: resume with after=")
	case t.cfg.Stopping.Err() != nil:
		return web.RetryableError(wire.CodeUnavailable, "the agent is stopping: resume with after=")
	case web.ScopeOf(t.c).Key(o.Key) != nil:
		return nil
	}

	t.started = true
	if data, found := batch.Data[o.Key]; found {
		return t.tar.Add(o, data)
	}

	err := t.copy(ctx, o.Key)
	if err != nil {
		t.failed = o.Key
	}
	return err
}

func (t *tarStream) copy(ctx context.Context, key objects.Key) error {
	var r *objects.Reader
	done, err := t.cfg.Memory.Download(ctx, func(isLean bool) (_ *objects.Reader, err error) {
		r, err = t.store.Get(ctx, key, objects.GetOptions{Lean: isLean})
		return r, err
	})
	if errors.Is(err, wire.ErrNotFound) && wire.AsError(err).Field == "" {
		return nil // it was deleted after the listing
	}
	if err != nil {
		return err
	}
	defer done()

	return t.tar.Copy(r.Info(), r)
}
