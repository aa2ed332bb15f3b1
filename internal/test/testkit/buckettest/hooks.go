package buckettest

import (
	"context"
	"io"

	"github.com/framedb/framedb/internal/persistent/bodies"
)

// HookedStore lets a test step in between a database and its store. Each hook may be nil.
type HookedStore struct {
	bodies.Store
	OnWrite func(write func() error) error
	OnOpen  func(bodies.Section, func() (io.ReadCloser, error)) (io.ReadCloser, error)
}

// Install is an argument for New.
func (h *HookedStore) Install(b *bodies.Bucket) { h.Store, b.Store = b.Store, h }

// Write implements bodies.Store.
func (h *HookedStore) Write(ctx context.Context, name bodies.Name, r io.Reader, size int64) error {
	write := func() error { return h.Store.Write(ctx, name, r, size) }
	if h.OnWrite == nil {
		return write()
	}
	return h.OnWrite(write)
}

// Open implements bodies.Store.
func (h *HookedStore) Open(ctx context.Context, s bodies.Section) (io.ReadCloser, error) {
	open := func() (io.ReadCloser, error) { return h.Store.Open(ctx, s) }
	if h.OnOpen == nil {
		return open()
	}
	return h.OnOpen(s, open)
}
