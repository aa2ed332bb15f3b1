package ingest

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Grant is memory for frames that are still to be read. It is given to Ingest,
// or released. It is for one goroutine.
type Grant struct {
	from     *budget
	n        int64 // that were taken
	borrowed bool  // beyond what there is
	bufs     [][]byte
	lent     atomic.Int64 // how many others need it, too
	lender   *Grant       // that is needed for as long as this one
}

// lend returns an empty grant that keeps this one allocated until both are released.
func (g *Grant) lend() *Grant {
	if g == nil {
		return nil
	}
	g.lent.Add(1)
	return &Grant{from: g.from, lender: g}
}

// Admit takes memory for n bytes of frames, before they are read. It waits for a
// moment, in turn with the streams, which wait for as long as it takes.
//
// Errors: ErrOverloaded with RetryAfter, ErrUnavailable when the service does
// not run.
func (s *Service) Admit(n int64) (*Grant, error) {
	if err := s.live(); err != nil {
		return nil, err
	}
	soon, cancel := context.WithTimeout(context.Background(), retryMemory)
	defer cancel()
	if !s.memory.try(n) && s.memory.wait(soon, n) != nil {
		s.metrics.refused.WithLabelValues("memory").Inc()
		return nil, overloaded(retryMemory, "ingestion memory (ingest_memory_bytes) is full; retry later")
	}
	return &Grant{from: s.memory, n: s.memory.share(n)}, nil
}

// await is Admit that waits while memory is full.
func (s *Service) await(ctx context.Context, n int64) (*Grant, error) {
	if err := s.live(); err != nil {
		return nil, err
	}
	if err := s.memory.wait(ctx, n); err != nil {
		return nil, err
	}
	return &Grant{from: s.memory, n: s.memory.share(n)}, nil
}

// growFor is how long a body that has a part of its memory waits for more.
const growFor = 2 * time.Second

// Grow is Extend that does not wait for long.
//
// Errors: ErrOverloaded with RetryAfter; ErrUnavailable when the service does not
// run.
func (s *Service) Grow(g *Grant, b []byte, n int) ([]byte, error) {
	soon, cancel := context.WithTimeout(context.Background(), growFor)
	defer cancel()
	next, err := s.Extend(soon, g, b, n)
	if err != nil && soon.Err() != nil {
		s.metrics.refused.WithLabelValues("memory").Inc()
		return nil, overloaded(retryMemory, "ingestion memory (ingest_memory_bytes) is full; retry later")
	}
	return next, err
}

// Extend returns a buffer with what b holds, and room for at least n bytes in all.
// It takes b, which is nil or one of the grant's, back. It waits for memory.
//
// Errors: ctx's; ErrUnavailable when the service does not run.
func (s *Service) Extend(ctx context.Context, g *Grant, b []byte, n int) ([]byte, error) {
	if err := s.live(); err != nil {
		return nil, err
	}
	_, size := bufferClass(max(n, min(2*len(b), wire.MaxFrame+1<<20)))
	borrowed, err := s.memory.more(ctx, int64(size), g.borrowed)
	if err != nil {
		return nil, err
	}
	g.borrowed, g.n = borrowed, g.n+int64(size)
	next := g.Buffer(size)
	copy(next, b)
	g.giveBack(b)
	return next[:len(b)], nil
}

// giveBack releases one buffer.
func (g *Grant) giveBack(b []byte) {
	i := slices.IndexFunc(g.bufs, func(one []byte) bool { return first(one) == first(b) })
	if i < 0 || first(b) == nil {
		return
	}
	n := min(g.n, int64(len(g.bufs[i])))
	g.from.free.put(g.bufs[i])
	g.from.release(n, false)
	g.n -= n
	g.bufs = slices.Delete(g.bufs, i, i+1)
}

// first is where a buffer begins.
func first(b []byte) *byte {
	if cap(b) == 0 {
		return nil
	}
	return &b[:1][0]
}

// Buffer returns n of the bytes that were admitted, with whatever is in them.
// They are used for other frames as soon as the grant is released: by Ingest
// when nobody needs its frames' data any more, which may be long after it has
// returned.
func (g *Grant) Buffer(n int) []byte {
	b := g.from.free.get(n)
	g.bufs = append(g.bufs, b)
	return b
}

// Add makes one grant of two. The other one is empty then.
func (g *Grant) Add(o *Grant) *Grant {
	if g == nil {
		return o
	}
	if o != nil {
		g.n, o.n = g.n+o.n, 0
		g.borrowed, o.borrowed = g.borrowed || o.borrowed, false
		g.bufs, o.bufs = append(g.bufs, o.bufs...), nil
	}
	return g
}

// Release gives the memory back, also what Buffer returned; nil is nothing.
func (g *Grant) Release() {
	if g == nil || g.lent.Add(-1) >= 0 {
		return
	}
	g.lender.Release()
	g.lender = nil
	for _, b := range g.bufs {
		g.from.free.put(b)
	}
	g.from.release(g.n, g.borrowed)
	g.n, g.borrowed, g.bufs = 0, false, nil
}
