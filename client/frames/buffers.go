package frames

import (
	"math/bits"
	"sync"

	"github.com/framedb/framedb/client/wire"
)

// Buffer sizes are powers of two from 512 bytes to wire.MaxFrame. A frame wastes less than
// half of its buffer, and frames of similar length reuse the same buffers.
const (
	minClass = 9 // 512 bytes
	maxClass = 26
	// spare is room for the CRLF after a value, which saves a separate read.
	spare = 2
)

var _ [1<<maxClass - wire.MaxFrame]struct{} // the largest buffer holds any frame

// buffer is one pooled buffer.
type buffer struct {
	bytes []byte
	class int
}

// buffers pools the unused buffers of each size.
type buffers [maxClass - minClass + 1]sync.Pool

// get returns a buffer of at least n bytes; n is at most wire.MaxFrame.
func (p *buffers) get(n int) *buffer {
	class := 0
	if n > 1<<minClass {
		class = bits.Len(uint(n-1)) - minClass
	}
	if b, ok := p[class].Get().(*buffer); ok {
		return b
	}
	return &buffer{bytes: make([]byte, 1<<(class+minClass)+spare), class: class}
}

func (p *buffers) put(b *buffer) { p[b.class].Put(b) }
