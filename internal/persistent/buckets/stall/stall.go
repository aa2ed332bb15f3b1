// Package stall ends the transfers of bodies that another machine holds up.
package stall

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// Limit is how long another machine may keep a transfer waiting for its next bytes.
const Limit = 30 * time.Second

// Store is a store on another machine. It ends the transfers that stall, and turns every failure
// of the network into an ErrUnavailable for which the caller may wait. Time that the caller takes
// to supply or use the bytes does not count.
type Store struct {
	Next  bodies.Store
	What  string // names the store in errors
	Limit time.Duration
}

var _ bodies.Store = Store{}

var errStalled = errors.New("the transfer has stalled")

// watchdog cancels a context unless it is stopped or reset in time.
type watchdog struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
	limit  time.Duration
}

func (w Store) start(ctx context.Context) *watchdog {
	dog := &watchdog{limit: w.Limit}
	dog.ctx, dog.cancel = context.WithCancelCause(ctx)
	dog.timer = time.AfterFunc(w.Limit, func() { dog.cancel(errStalled) })
	return dog
}

func (d *watchdog) pause()  { d.timer.Stop() }
func (d *watchdog) resume() { d.timer.Reset(d.limit) }

func (d *watchdog) end() {
	d.timer.Stop()
	d.cancel(nil)
}

// explain leaves an error that has a code as it is.
func (w Store) explain(dog *watchdog, err error) error {
	_, hasCode := errors.AsType[*wire.Error](err)
	cause := context.Cause(dog.ctx)

	switch {
	case err == nil:
		return nil
	case errors.Is(cause, errStalled):
		return bodies.Transient("%s has not answered for %v", w.What, w.Limit)
	case cause != nil:
		return dog.ctx.Err()
	case hasCode:
		return err
	}
	return bodies.Transient("%s does not answer: %v", w.What, err)
}

// Write implements bodies.Store.
func (w Store) Write(ctx context.Context, name bodies.Name, r io.Reader, size int64) error {
	dog := w.start(ctx)
	defer dog.end()

	source := &Source{r: r, dog: dog}
	err := w.Next.Write(dog.ctx, name, source, size)
	if sourceErr := source.withdraw(); sourceErr != nil {
		return sourceErr
	}
	return w.explain(dog, err)
}

// Source is what a store reads. HTTP clients may go on reading after their call has returned.
type Source struct {
	dog *watchdog

	mu  sync.Mutex
	r   io.Reader // nil once it is withdrawn; guarded by mu
	err error     // of r; guarded by mu
}

func (s *Source) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.r == nil {
		return 0, http.ErrBodyReadAfterClose
	}

	s.dog.pause()
	defer s.dog.resume()

	n, err := s.r.Read(p)
	if err != nil && err != io.EOF {
		s.err = err
	}
	return n, err
}

// Progress tells the watchdog that the store is sending bytes that it has read earlier.
func (s *Source) Progress() {
	if !s.mu.TryLock() {
		return // a read is in progress, which has paused the watchdog
	}
	defer s.mu.Unlock()

	if s.r != nil {
		s.dog.resume()
	}
}

// withdraw waits for a read in progress, refuses further ones, and returns the reader's error.
func (s *Source) withdraw() error {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.r = nil
	return s.err
}

// Open implements bodies.Store.
func (w Store) Open(ctx context.Context, s bodies.Section) (io.ReadCloser, error) {
	return w.Download(ctx, func(ctx context.Context) (io.ReadCloser, int64, error) {
		body, err := w.Next.Open(ctx, s)
		return body, s.Length, err
	})
}

// Download is like Open, for any request to the store's machine. open returns the body and its length.
func (w Store) Download(ctx context.Context, open func(context.Context) (io.ReadCloser, int64, error)) (io.ReadCloser, error) {
	dog := w.start(ctx)

	body, length, err := open(dog.ctx)
	if err != nil {
		defer dog.end()
		return nil, w.explain(dog, err)
	}

	dog.pause()
	return &watchedBody{store: w, dog: dog, body: body, left: length}, nil
}

type watchedBody struct {
	store Store
	dog   *watchdog
	body  io.ReadCloser
	left  int64
}

func (b *watchedBody) Read(p []byte) (int, error) {
	b.dog.resume()
	n, err := b.body.Read(p)
	b.dog.pause()

	b.left -= int64(n)
	if err == io.EOF && b.left <= 0 {
		return n, io.EOF
	}
	return n, b.store.explain(b.dog, err)
}

func (b *watchedBody) Close() error {
	defer b.dog.end()
	return b.body.Close()
}

// Remove implements bodies.Store.
func (w Store) Remove(ctx context.Context, names []bodies.Name) error {
	dog := w.start(ctx)
	defer dog.end()

	return w.explain(dog, w.Next.Remove(dog.ctx, names))
}
