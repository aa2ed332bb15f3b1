package links

import (
	"context"
	"errors"
	"io"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

const (
	// pieceSize is the memory of one reader.
	pieceSize = 256 << 10
	// maxAttempts limits the broken connections in a row after which a reader goes on.
	maxAttempts = 3
)

// object is one version of a linked file. It opens the file at its first read.
type object struct {
	link     *link
	info     objects.Info
	off, end int64
	// changed is the file's ctime, which tells the cached copies of two files with one stamp apart.
	changed int64

	// body is nil while no read is in progress.
	body  io.ReadCloser
	guard *guard
	piece []byte
	// isMountBad is that of the next section.
	isMountBad bool
}

var _ objects.Object = (*object)(nil)

func (l *link) newObject(info objects.Info) *object {
	return &object{link: l, info: info, end: info.Size}
}

func (l *link) objectOf(stat Stat) *object {
	o := l.newObject(stat.Info)
	o.changed = stat.Changed
	return o
}

func (o *object) Info() objects.Info { return o.info }

// Checked is false, because nothing can be checked against a stamp.
func (o *object) Checked() bool { return false }

func (o *object) Section(off, n int64) { o.off, o.end = off, off+n }

func (o *object) Next(ctx context.Context) ([]byte, error) {
	if o.off == o.end {
		return nil, io.EOF
	}
	return o.nextJudged(ctx)
}

func (o *object) nextJudged(ctx context.Context) ([]byte, error) {
	return judged(ctx, o.link, o.info.Key, o.off, o.next)
}

func (o *object) next(ctx context.Context) ([]byte, error) {
	for attempt := 1; ; attempt++ {
		piece, err := o.read(ctx)
		if err == nil {
			if h := heldIn(ctx, o.info.Key); h != nil && o.link.isS3() {
				h.noteRead(o.info, o.off, piece)
			}
			o.off += int64(len(piece))
			return piece, nil
		}

		// The link's node tells whether the file or the mount is at fault.
		hasMountFailed := o.body != nil && !o.link.isHere() && o.guard == o.link.guard()
		o.Close()

		_, hasCode := errors.AsType[*wire.Error](err)
		switch {
		case err == errChanged:
			return nil, o.explainChange(ctx)
		case hasMountFailed && ctx.Err() == nil:
			o.isMountBad = true
		case hasCode || ctx.Err() != nil:
			return nil, err
		case attempt >= maxAttempts:
			return nil, unavailable("the connection for %q to %s breaks: %v", o.info.Key, o.link.Origin, err)
		}
	}
}

// explainChange takes neither a missing mount nor lost bytes for a changed file.
func (o *object) explainChange(ctx context.Context) error {
	stat := o.link.stat
	if o.link.isHere() {
		stat = o.link.statOrigin // the caller judges
	}

	now, err := stat(ctx, o.info.Key)
	switch {
	case errors.Is(err, wire.ErrUnavailable), errors.Is(err, wire.ErrCorrupt):
		return err
	case err == nil && now.Sum == o.info.Sum && o.link.isHere():
		return unavailable("%s shows %q, but does not have its bytes", o.link.Origin, o.link.nameOf(o.info.Key))
	case heldIn(ctx, o.info.Key) != nil: // the lookup has left the reader's If-Match to this read
		return errOtherVersion(o.info.Key)
	}
	return errReplaced(o.info.Key)
}

func (o *object) read(ctx context.Context) ([]byte, error) {
	if o.body == nil {
		if err := o.open(ctx); err != nil {
			return nil, err
		}
		o.piece = make([]byte, min(pieceSize, o.end-o.off)) // an abandoned read may still fill the former one
	}

	body, piece := o.body, o.piece[:min(pieceSize, o.end-o.off)]
	return guarded(ctx, o.guard, func(context.Context, *hang.Watch) ([]byte, error) {
		n, err := io.ReadAtLeast(body, piece, min(len(piece), 1))
		return piece[:n], err
	})
}

func (o *object) open(ctx context.Context) (err error) {
	l, service := o.link, o.link.service

	mayBeCached := o.info.Size > bodies.MaxInline || heldIn(ctx, o.info.Key) != nil
	if service.cfg.Cached != nil && mayBeCached && !l.isMounted() {
		if cached := service.cfg.Cached(ctx, l.bucket, o.info, o.changed); cached != nil {
			if _, err := cached.Seek(o.off, io.SeekStart); err == nil {
				o.body, o.guard = cached, service.guards.of("the cache of node "+string(service.cfg.Node))
				return nil
			}
			cached.Close()
		}
	}

	o.body, o.guard, err = l.open(ctx, section{
		key: o.info.Key, stamp: o.info.Sum, off: o.off, n: o.end - o.off, size: o.info.Size, isMountBad: o.isMountBad,
	})
	return err
}

func (o *object) Close() error {
	if o.body != nil {
		o.guard.close(o.body)
		o.body = nil
	}
	return nil
}
