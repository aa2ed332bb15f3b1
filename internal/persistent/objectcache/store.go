package objectcache

import (
	"context"
	"io"

	"github.com/framedb/framedb/internal/persistent/bodies"
)

// Store reads the bodies of one bucket from the cache, if they are there. No failure of the cache
// fails a call.
type Store struct {
	Origin bodies.Store
	Cache  *Cache
	Scope  string
	// Fills makes each write, and each read of a whole body, leave the body in the cache.
	Fills bool
}

var _ bodies.Store = Store{}

// Write implements bodies.Store.
func (s Store) Write(ctx context.Context, name bodies.Name, r io.Reader, size int64) error {
	fill := s.begin(name, size)
	if fill == nil {
		return s.Origin.Write(ctx, name, r, size)
	}
	defer fill.Abandon()

	err := s.Origin.Write(ctx, name, &tee{r: r, fill: fill}, size)
	if err == nil {
		fill.Commit()
	}
	return err
}

// Open implements bodies.Store.
func (s Store) Open(ctx context.Context, section bodies.Section) (io.ReadCloser, error) {
	if section.Check {
		return s.Origin.Open(ctx, section)
	}

	if section.Doubt {
		s.Cache.Drop(Key{s.Scope, section.Name})
	} else if cached := s.openCached(section); cached != nil {
		return cached, nil
	}

	body, err := s.Origin.Open(ctx, section)
	if err != nil || section.Offset > 0 || section.Length < section.Size || section.Doubt {
		return body, err
	}

	fill := s.begin(section.Name, section.Size)
	if fill == nil {
		return body, nil
	}

	s.Cache.CountFetch()
	return &fillingBody{tee: tee{r: body, fill: fill}, body: body, size: section.Size}, nil
}

func (s Store) openCached(section bodies.Section) io.ReadCloser {
	file := s.Cache.Open(Key{s.Scope, section.Name}, section.Size)
	if file == nil {
		return nil
	}

	if _, err := file.Seek(section.Offset, io.SeekStart); err != nil {
		file.Close()
		return nil
	}

	s.Cache.CountHit()
	return file
}

// begin returns nil if the body is not to be cached by this call.
func (s Store) begin(name bodies.Name, size int64) *Fill {
	key := Key{s.Scope, name}
	if !s.Fills || s.Cache == nil || s.Cache.isFilling(key) {
		return nil
	}
	return s.Cache.Begin(key, size)
}

// Remove implements bodies.Store.
func (s Store) Remove(ctx context.Context, names []bodies.Name) error {
	for _, name := range names {
		s.Cache.Drop(Key{s.Scope, name})
	}
	return s.Origin.Remove(ctx, names)
}

// tee copies what is read to a fill, until that fails.
type tee struct {
	r      io.Reader
	fill   *Fill
	failed bool
}

func (t *tee) Read(p []byte) (int, error) {
	n, err := t.r.Read(p)
	if n > 0 && !t.failed {
		_, fillErr := t.fill.Write(p[:n])
		t.failed = fillErr != nil
	}
	return n, err
}

// fillingBody commits its fill with the last byte. If its reader then finds that wrong, the doubt drops the entry.
type fillingBody struct {
	tee
	body io.Closer
	size int64
}

func (b *fillingBody) Read(p []byte) (int, error) {
	n, err := b.tee.Read(p)
	if n > 0 && b.fill.written == b.size {
		b.fill.Commit()
	}
	return n, err
}

func (b *fillingBody) Close() error {
	b.fill.Abandon()
	return b.body.Close()
}
