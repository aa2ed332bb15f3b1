package links

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/persistent/s3client"
)

// s3Reader is a *s3client.Reader, or s3client.Readers.
type s3Reader interface {
	Location() string
	Stat(ctx context.Context, key string) (s3client.Object, bool, error)
	Open(ctx context.Context, s s3client.Section) (io.ReadCloser, error)
	List(ctx context.Context, prefix string, pageSize int, visit func(s3client.Object) bool) error
	ListSorted(ctx context.Context, prefix string, progress func(), visit func(s3client.Object) error) error
}

// s3Tree is an origin in S3.
type s3Tree struct {
	selection
	reader s3Reader
	origin string // as the link names it
	prefix string
	watch  *hang.Watch
	isLent bool // the credentials are a program's
}

var _ tree = (*s3Tree)(nil)

func (t *s3Tree) identity() string { return t.reader.Location() + t.prefix }

func (t *s3Tree) close() {}

func (t *s3Tree) fileOf(o s3client.Object) file {
	return file{name: strings.TrimPrefix(o.Key, t.prefix), size: o.Size, modified: o.Modified.UnixMicro(), etag: o.ETag}
}

// explain turns each failure into ErrUnavailable, because a wrong key or bucket says nothing about a file.
func (t *s3Tree) explain(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	if t.isLent {
		return unavailable("%s cannot be read: %s", t.origin, wire.AsError(err).Message)
	}
	return unavailable("%s cannot be read; check it and the agent's setting origins: %s", t.origin, wire.AsError(err).Message)
}

// hasObjects fails if the keys cannot be listed.
func (t *s3Tree) hasObjects(ctx context.Context) (has bool, err error) {
	defer t.watch.Progress()

	err = t.reader.List(ctx, t.prefix, 1, func(s3client.Object) bool {
		has = true
		return false
	})
	return has, t.explain(ctx, err)
}

// mayShow reports whether a scan would show an object with this name.
func (t *s3Tree) mayShow(name string) bool {
	_, why := t.hidesPath(name)
	return why == "" && name != "" && !strings.HasSuffix(name, "/")
}

func (t *s3Tree) stat(ctx context.Context, name string) (file, error) {
	if !t.mayShow(name) {
		return file{}, errMissing
	}

	o, exists, err := t.reader.Stat(ctx, t.prefix+name)
	t.watch.Progress()
	if exists {
		return t.fileOf(o), nil
	}

	// The answer is about this object only if the bucket can be listed.
	if _, listErr := t.hasObjects(ctx); listErr != nil {
		return file{}, listErr
	}

	// The agent's key may have been refused as a whole, until just before that listing.
	if errors.Is(err, wire.ErrForbidden) {
		o, exists, err = t.reader.Stat(ctx, t.prefix+name)
		t.watch.Progress()
	}

	if exists {
		return t.fileOf(o), nil
	}
	if err == nil {
		return file{}, errMissing
	}
	return file{}, t.explainObject(ctx, name, err)
}

func (t *s3Tree) explainObject(ctx context.Context, name string, err error) error {
	switch {
	case errors.Is(err, wire.ErrConflict):
		return errChanged
	case errors.Is(err, wire.ErrForbidden) && t.isLent:
		return wire.Errorf(wire.CodeForbidden, "S3 refuses %q: give your credentials s3:GetObject for it, restore it from "+
			"an archive, or leave it out with the option exclude", t.origin+name)
	case errors.Is(err, wire.ErrForbidden):
		return wire.Errorf(wire.CodeForbidden, "S3 does not let the agent read %q: let its key get the object, restore that from "+
			"an archive, or "+excludeRemedy, t.origin+name)
	case ctx.Err() != nil:
		return err
	}
	return unavailable("S3 fails for %q: %s", t.origin+name, wire.AsError(err).Message)
}

func (t *s3Tree) open(ctx context.Context, f file, off, n int64) (io.ReadCloser, error) {
	if n == 0 {
		return io.NopCloser(strings.NewReader("")), nil
	}
	return t.openIf(ctx, f, off, n, func(sent file) bool { return sent.etag == f.etag })
}

// openIf is like open, for a file of which only the name and the size are known. It needs no stat, because
// isVersion gets what the response says of the file. n is above 0.
func (t *s3Tree) openIf(ctx context.Context, f file, off, n int64, isVersion func(file) bool) (io.ReadCloser, error) {
	if !t.mayShow(f.name) {
		return nil, errChanged
	}

	get := func(ctx context.Context) (io.ReadCloser, error) {
		defer t.watch.Progress()

		return t.reader.Open(ctx, s3client.Section{
			Key: t.prefix + f.name, Size: f.size, Offset: off, Length: n,
			IsVersion: func(o s3client.Object) bool { return isVersion(t.fileOf(o)) },
		})
	}
	body, err := openLasting(ctx, get)

	// A refusal is about this object only if the bucket can be listed, and it is refused again after that.
	if errors.Is(err, wire.ErrForbidden) {
		if _, listErr := t.hasObjects(ctx); listErr != nil {
			return nil, listErr
		}
		body, err = openLasting(ctx, get)
	}

	if err != nil {
		return nil, t.explainObject(ctx, f.name, err)
	}
	return body, nil
}

func (t *s3Tree) walk(ctx context.Context, dir string, v visitor) error {
	var lastHidden string
	var failure error

	err := t.reader.ListSorted(ctx, t.prefix+dir, t.watch.Progress, func(o s3client.Object) error {
		f := t.fileOf(o)
		hidden, why := t.hidesPath(f.name)

		switch {
		case why != "" && hidden != lastHidden:
			v.leaveOut(hidden, why)
			lastHidden = hidden
		case why != "", f.name == "", strings.HasSuffix(f.name, "/"): // the last two mark folders
		default:
			failure = t.visitValid(f, v)
		}
		return failure
	})

	switch {
	case failure != nil:
		return failure
	case errors.Is(err, s3client.ErrUnordered):
		return unavailable("%s does not list its keys in order, which a link needs: use a general-purpose bucket", t.origin)
	}
	return t.explain(ctx, err)
}

// openLasting lets ctx limit only the opening of a response. Closing the result ends the request.
func openLasting(ctx context.Context, open func(context.Context) (io.ReadCloser, error)) (io.ReadCloser, error) {
	lasting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()

	body, err := open(lasting)
	if err != nil {
		cancel()
		return nil, err
	}
	return lastingBody{body, cancel}, nil
}

type lastingBody struct {
	io.ReadCloser
	cancel context.CancelFunc
}

func (b lastingBody) Close() error {
	defer b.cancel()
	return b.ReadCloser.Close()
}
