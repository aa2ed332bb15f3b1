package links

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

func errNotFound(key objects.Key) error {
	return wire.Errorf(wire.CodeNotFound, "there is no object %q", key)
}

func errReplaced(key objects.Key) error {
	return wire.Errorf(wire.CodeConflict, "the file of %q has changed or vanished while it was read: read it again", key)
}

// stat returns a file as it is now.
//
// Errors: ErrNotFound, ErrForbidden, ErrCorrupt, ErrUnavailable.
func (l *link) stat(ctx context.Context, key objects.Key) (Stat, error) {
	if l.isHere() {
		return l.statHere(ctx, key)
	}

	if l.Shared {
		if info, err := l.statShared(ctx, key); err == nil {
			return info, nil
		}
	}
	return l.statThere(ctx, key)
}

func (l *link) statHere(ctx context.Context, key objects.Key) (Stat, error) {
	return judged(ctx, l, key, 0, func(ctx context.Context) (Stat, error) { return l.statOrigin(ctx, key) })
}

// statOrigin calls a file missing only if its origin is there.
func (l *link) statOrigin(ctx context.Context, key objects.Key) (Stat, error) {
	return enter(ctx, l, func(ctx context.Context, t tree, w *hang.Watch) (Stat, error) {
		f, err := t.stat(ctx, l.nameOf(key))
		if err == nil {
			return l.statOf(f), nil
		} else if err != errMissing {
			return Stat{}, err
		}

		var m memory
		err = w.Aside(func() (err error) {
			m, err = l.recall(ctx)
			return err
		})
		if err == nil {
			err = l.checkRoot(ctx, t, m)
		}
		if err == nil {
			err = errNotFound(key)
		}
		return Stat{}, err
	})
}

// statShared succeeds only if this node sees what the last scan has seen.
func (l *link) statShared(ctx context.Context, key objects.Key) (Stat, error) {
	seen, err := enter(ctx, l, func(ctx context.Context, t tree, _ *hang.Watch) (file, error) { return t.stat(ctx, l.nameOf(key)) })
	if err != nil {
		return Stat{}, err
	}

	row := l.rowOf(seen)
	return l.statOf(seen), l.service.withTables(ctx, l.bucket, func(tables bodies.LinkTables) error {
		scanned, err := tables.FindFiles(ctx, l.id(), []objects.Key{key})
		if err == nil && (len(scanned) == 0 || !isSameRow(scanned[0], row)) {
			return errChanged
		}
		return err
	})
}

// statVersion returns errChanged unless a file has this stamp.
func (l *link) statVersion(ctx context.Context, t tree, key objects.Key, stamp objects.Sum) (file, error) {
	f, err := t.stat(ctx, l.nameOf(key))
	if err == errMissing || (err == nil && l.rowOf(f).Stamp != stamp) {
		return file{}, errChanged
	}
	return f, err
}

// section is a range of one version of a file.
type section struct {
	key    objects.Key
	stamp  objects.Sum
	off, n int64
	// size is that of the whole file, or 0 if it is not known.
	size int64
	// isMountBad is true if this node's own mount of a shared link has failed for the file.
	isMountBad bool
}

// open returns a reader that may block, and the guard under which to read it.
//
// Errors, also of the reader: errChanged, ErrForbidden, ErrUnavailable. Any other of the reader means
// a broken connection.
func (l *link) open(ctx context.Context, s section) (io.ReadCloser, *guard, error) {
	if l.isHere() || (l.Shared && !s.isMountBad) {
		r, err := l.openHere(ctx, s)
		if err == nil || l.isHere() {
			return r, l.guard(), err
		}
	}

	r, err := l.openThere(ctx, s)
	return r, l.guardOfNode(), err
}

func (l *link) openHere(ctx context.Context, s section) (io.ReadCloser, error) {
	return enter(ctx, l, func(ctx context.Context, t tree, _ *hang.Watch) (io.ReadCloser, error) {
		if bucket, isS3 := t.(*s3Tree); isS3 && s.n > 0 && s.off+s.n <= s.size {
			hasStamp := func(sent file) bool { return l.rowOf(sent).Stamp == s.stamp }
			return bucket.openIf(ctx, file{name: l.nameOf(s.key), size: s.size}, s.off, s.n, hasStamp)
		}

		f, err := l.statVersion(ctx, t, s.key, s.stamp)
		if err != nil {
			return nil, err
		}
		if s.off+s.n > f.size {
			return nil, wire.Errorf(wire.CodeRange, "the object has %d bytes, the range ends at %d", f.size, s.off+s.n)
		}
		return t.open(ctx, f, s.off, s.n)
	})
}

// isMounted reports whether this node may have the link's directory.
func (l *link) isMounted() bool { return !l.isS3() && (l.isHere() || l.Shared) }

// Original opens the very file that a link shows, read-only. It returns nil if that version is not on this node, or
// if accept refuses the file. accept may block, and may still run after the call has returned.
func (s *Service) Original(ctx context.Context, bucket wire.FrameDBID, info objects.Info, accept func(*os.File) bool) *os.File {
	l := s.linkOf(bucket, info.Key)
	if l == nil || !l.isMounted() {
		return nil
	}

	opened, _ := enter(ctx, l, func(ctx context.Context, t tree, _ *hang.Watch) (*os.File, error) {
		opened, err := l.openOriginal(ctx, t, info)
		if err == nil && !accept(opened) {
			opened.Close()
			return nil, fs.ErrPermission
		}
		return opened, err
	})
	return opened
}

// openOriginal prefers the descriptor through which the file has been read ahead.
func (l *link) openOriginal(ctx context.Context, t tree, info objects.Info) (*os.File, error) {
	f, err := l.statVersion(ctx, t, info.Key, info.Sum)
	if err != nil {
		return nil, err
	}

	d := t.(*directory)
	if opened := heldIn(ctx, info.Key).take(); opened != nil {
		// Another file with the same stamp may have got the name since.
		if was, err := d.checkUnchanged(opened, f); err == nil && stateOf(was).Inode == f.state.Inode {
			return opened, nil
		}
		opened.Close()
	}
	return d.openFile(f)
}

// Confirm returns nil if a linked file has this stamp. With mustOpen, the agent must also be able to read it.
//
// Errors: ErrPrecondition (the file has changed or is gone), ErrForbidden, ErrCorrupt (it fails alone), ErrUnavailable.
func (s *Service) Confirm(ctx context.Context, bucket wire.FrameDBID, key objects.Key, stamp objects.Sum, mustOpen bool) error {
	l, info, err := s.statWithStamp(ctx, bucket, key, stamp)
	if err != nil || !mustOpen {
		return err
	}

	o := l.objectOf(info)
	defer o.Close()
	o.Section(0, min(info.Size, 1))

	// An empty file has no byte to read, but may still refuse to open.
	_, err = o.nextJudged(ctx)
	if errors.Is(err, wire.ErrConflict) {
		return errOtherVersion(key)
	}
	return err
}
