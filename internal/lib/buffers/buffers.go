// Package buffers pools byte buffers by size.
package buffers

import (
	"math/bits"
	"sync"

	"github.com/framedb/framedb/client/wire"
)

// Buffer sizes are powers of two from 512 bytes to wire.MaxFrame. A value wastes less than
// half of its buffer, and values of similar length reuse the same buffers.
const (
	minClass = 9 // 512 bytes
	maxClass = 26
	// spare is room for the CRLF after a Redis value, which saves a separate read.
	spare = 2
)

var _ [1<<maxClass - wire.MaxFrame]struct{} // the largest buffer holds any frame

// Buffer is one pooled buffer.
type Buffer struct {
	Bytes []byte
	class int
}

// Pool keeps the unused buffers of each size. The zero value is ready for use.
type Pool [maxClass - minClass + 1]sync.Pool

// Size returns the size of the buffer for n bytes.
func Size(n int64) int64 { return 1 << (classOf(n) + minClass) }

func classOf(n int64) int { return max(bits.Len64(uint64(max(n, 1)-1))-minClass, 0) }

// Get returns a buffer of at least n + 2 bytes; n is at most wire.MaxFrame.
func (p *Pool) Get(n int) *Buffer {
	class := classOf(int64(n))
	if b, ok := p[class].Get().(*Buffer); ok {
		return b
	}
	return &Buffer{Bytes: make([]byte, 1<<(class+minClass)+spare), class: class}
}

// Put returns b to the pool. It ignores nil.
func (p *Pool) Put(b *Buffer) {
	if b != nil {
		p[b.class].Put(b)
	}
}
