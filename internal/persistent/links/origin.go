package links

import (
	"context"
	"errors"
	"io"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/glob"
	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/persistent/s3url"
)

// tree is an origin that has been opened for one guarded call. It has no method that changes anything.
// Its methods may block, and return ErrUnavailable if the origin or one file fails; see judged.
type tree interface {
	// identity changes when something else takes the origin's place, as after an unmount.
	identity() string
	// stat returns errMissing for a name that does not exist, or that a scan leaves out.
	stat(ctx context.Context, name string) (file, error)
	// open returns n bytes from off of a file that stat has returned. The reader outlives ctx and the
	// tree. It never returns the last bytes of a file that has changed.
	//
	// Errors, also of the reader: errChanged, ErrForbidden, ErrUnavailable.
	open(ctx context.Context, f file, off, n int64) (io.ReadCloser, error)
	// walk visits the names below a directory in the byte order of their keys. dir is empty, or ends with a slash.
	walk(ctx context.Context, dir string, v visitor) error
	close()
}

// visitor gets the findings of a walk. An error ends it.
type visitor interface {
	// files says which names the visitor needs. A walk may skip the others.
	files() glob.Pattern
	visit(f file) error
	leaveOut(name string, why wire.LeftOutReason)
	// keep says that nothing is known of this name, and of what may lie below it.
	keep(name string)
}

var (
	errMissing = errors.New("the file does not exist")
	errChanged = errors.New("the file has changed")
)

// enter calls f with the link's origin as this node sees it, under the origin's guard. It refuses a root
// that is not what was linked.
//
// Errors: ErrUnavailable, ctx's, and f's.
func enter[T any](ctx context.Context, l *link, f func(context.Context, tree, *hang.Watch) (T, error)) (T, error) {
	return enterUnchecked(ctx, l, func(ctx context.Context, t tree, w *hang.Watch) (none T, err error) {
		if err := l.admit(ctx, t, w); err != nil {
			return none, err
		}
		return f(ctx, t, w)
	})
}

// enterUnchecked is like enter, for a caller that shows no file, or calls checkRoot itself.
func enterUnchecked[T any](ctx context.Context, l *link, f func(context.Context, tree, *hang.Watch) (T, error)) (T, error) {
	return guarded(ctx, l.guard(), func(ctx context.Context, w *hang.Watch) (result T, err error) {
		t, err := l.openTree(ctx, w)
		if err != nil {
			return result, err
		}
		defer t.close()

		return f(ctx, t, w)
	})
}

func (l *link) guard() *guard {
	all := &l.service.guards
	if l.isS3() {
		all = &l.service.servers
	}
	return all.of(l.Origin + " on node " + string(l.service.cfg.Node))
}

func (l *link) openTree(ctx context.Context, w *hang.Watch) (tree, error) {
	origins, node := l.service.cfg.Origins, l.service.cfg.Node

	if url, isURL := s3url.FromOrigin(l.Origin); isURL {
		return l.openURL(ctx, url, w)
	}
	if name, prefix, isS3 := l.S3(); isS3 {
		reader, err := origins.s3(node, name)
		if err != nil {
			return nil, err
		}
		return &s3Tree{reader: reader, origin: l.Origin, prefix: prefix, selection: l.selection(), watch: w}, nil
	}

	t, err := origins.openDirectory(node, l.Origin, l.GrantedBy == node)
	if err != nil {
		return nil, err
	}
	t.selection, t.watch, t.listings = l.selection(), w, l.service.listings

	if err := l.openFollowed(t); err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

// unavailable returns an error that says nothing about any file.
func unavailable(format string, args ...any) error {
	return wire.Errorf(wire.CodeUnavailable, format, args...)
}
