package ingest

import (
	"context"

	"github.com/framedb/framedb/internal/lib/images"
)

// scanMemory allocates the buffers of one images.Scanner from the budget.
type scanMemory struct {
	ctx      context.Context
	service  *Service
	grant    Grant
	previous int // length of the previous picture
}

var _ images.Memory = (*scanMemory)(nil)

// Grow implements images.Memory. It waits while memory is full. The first buffer for a
// picture is sized for the previous picture, so that a stream rarely has to wait while it
// holds memory.
//
// Errors: ctx's; ErrUnavailable if the service is not running.
func (m *scanMemory) Grow(b []byte, n int) ([]byte, error) {
	if m.grant.n > 0 {
		return m.service.extend(m.ctx, &m.grant, b, n)
	}
	n = max(n, min(m.previous, int(m.service.memory.limit/2)))
	grant, err := m.service.await(m.ctx, int64(n))
	if err != nil {
		return nil, err
	}
	return m.grant.Add(grant).Buffer(n)[:0], nil
}

// Release implements images.Memory.
func (m *scanMemory) Release(b []byte) { m.grant.Free(b) }

// take transfers the memory of a picture to the caller.
func (m *scanMemory) take(picture []byte) *Grant {
	m.previous = len(picture)
	return m.grant.split(picture)
}
