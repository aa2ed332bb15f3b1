package buckets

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

// stallLimit is how long another machine may keep a transfer waiting for its next bytes.
const stallLimit = 30 * time.Second

// watched is a store on another machine. It ends the transfers that stall, and turns every failure
// of the network into an ErrUnavailable for which the caller may wait. Time that the caller takes
// to supply or use the bytes does not count.
type watched struct {
	store bodies.Store
	what  string // names the store in errors
	limit time.Duration
}

var _ bodies.Store = watched{}

var errStalled = errors.New("the transfer has stalled")

// watchdog cancels a context unless it is stopped or reset in time.
type watchdog struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
	limit  time.Duration
}

func (w watched) start(ctx context.Context) *watchdog {
	dog := &watchdog{limit: w.limit}
	dog.ctx, dog.cancel = context.WithCancelCause(ctx)
	dog.timer = time.AfterFunc(w.limit, func() { dog.cancel(errStalled) })
	return dog
}

func (d *watchdog) pause()  { d.timer.Stop() }
func (d *watchdog) resume() { d.timer.Reset(d.limit) }

func (d *watchdog) end() {
	d.timer.Stop()
	d.cancel(nil)
}

// explain leaves an error that has a code as it is.
func (w watched) explain(dog *watchdog, err error) error {
	_, hasCode := errors.AsType[*wire.Error](err)
	cause := context.Cause(dog.ctx)

	switch {
	case err == nil:
		return nil
	case errors.Is(cause, errStalled):
		return transient("%s has not answered for %v", w.what, w.limit)
	case cause != nil:
		return dog.ctx.Err()
	case hasCode:
		return err
	}
	return transient("%s does not answer: %v", w.what, err)
}

// transient returns an ErrUnavailable for which the caller may wait.
func transient(format string, args ...any) error {
	err := wire.Errorf(wire.CodeUnavailable, format, args...)
	err.RetryAfter = time.Second
	return err
}

// Write implements bodies.Store.
func (w watched) Write(ctx context.Context, name bodies.Name, r io.Reader, size int64) error {
	dog := w.start(ctx)
	defer dog.end()

	source := &watchedSource{r: r, dog: dog}
	err := w.store.Write(dog.ctx, name, source, size)
	if sourceErr := source.withdraw(); sourceErr != nil {
		return sourceErr
	}
	return w.explain(dog, err)
}

// watchedSource is what a store reads. HTTP clients may go on reading after their call has returned.
type watchedSource struct {
	dog *watchdog

	mu  sync.Mutex
	r   io.Reader // nil once it is withdrawn; guarded by mu
	err error     // of r; guarded by mu
}

func (s *watchedSource) Read(p []byte) (int, error) {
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

// progress tells the watchdog that the store is sending bytes that it has read earlier.
func (s *watchedSource) progress() {
	if !s.mu.TryLock() {
		return // a read is in progress, which has paused the watchdog
	}
	defer s.mu.Unlock()

	if s.r != nil {
		s.dog.resume()
	}
}

// withdraw waits for a read in progress, refuses further ones, and returns the reader's error.
func (s *watchedSource) withdraw() error {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.r = nil
	return s.err
}

// Open implements bodies.Store.
func (w watched) Open(ctx context.Context, s bodies.Section) (io.ReadCloser, error) {
	dog := w.start(ctx)

	body, err := w.store.Open(dog.ctx, s)
	if err != nil {
		defer dog.end()
		return nil, w.explain(dog, err)
	}

	dog.pause()
	return &watchedBody{store: w, dog: dog, body: body, left: s.Length}, nil
}

type watchedBody struct {
	store watched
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
func (w watched) Remove(ctx context.Context, names []bodies.Name) error {
	dog := w.start(ctx)
	defer dog.end()

	return w.explain(dog, w.store.Remove(dog.ctx, names))
}
