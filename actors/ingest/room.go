package ingest

import (
	"context"

	"github.com/framedb/framedb/client/ingest/images"
)

// room is the memory of the pictures of one stream: each is read into a buffer
// that was granted before, and that grows with it. It is for one goroutine.
type room struct {
	ctx     context.Context
	service *Service
	held    map[*byte]*Grant // by the first byte of its buffer
}

var _ images.Memory = (*room)(nil)

func (s *Service) room(ctx context.Context) *room {
	return &room{ctx, s, map[*byte]*Grant{}}
}

// Grow implements images.Memory. It waits while memory is full.
//
// Errors: ctx's; ErrUnavailable when the service does not run.
func (r *room) Grow(b []byte, n int) ([]byte, error) {
	grant := r.take(b)
	if grant == nil && r.borrows() { // waiting for the borrower would be waiting for itself
		r.service.memory.force(int64(n))
		grant = &Grant{from: r.service.memory, n: int64(n)}
		b = grant.Buffer(n)[:0]
	} else if grant == nil && len(r.held) == 0 { // a stream without memory waits in line
		_, size := bufferClass(n)
		var err error
		if grant, err = r.service.await(r.ctx, int64(size)); err != nil {
			return nil, err
		}
		b = grant.Buffer(size)[:0]
	} else {
		if grant == nil {
			grant = &Grant{from: r.service.memory}
		}
		next, err := r.service.Extend(r.ctx, grant, b, n)
		if err != nil {
			grant.Release()
			return nil, err
		}
		b = next
	}
	r.held[first(b)] = grant
	return b, nil
}

// borrows reports whether this stream is the one that may exceed the budget.
func (r *room) borrows() bool {
	for _, grant := range r.held {
		if grant.borrowed {
			return true
		}
	}
	return false
}

// Release implements images.Memory.
func (r *room) Release(b []byte) { r.take(b).Release() }

// take returns the memory of a picture, which is the caller's from now on.
func (r *room) take(b []byte) *Grant {
	at := first(b)
	grant := r.held[at]
	delete(r.held, at)
	return grant
}
