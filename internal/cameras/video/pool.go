package video

import "sync"

// Pool reuses the memory of pictures, which saves clearing it and faulting it in. Its Alloc suits
// Options.Alloc. The zero value is ready.
type Pool struct{ sizes sync.Map } // of *sync.Pool, by size

type pooledBuffer struct {
	data []byte
	pool *sync.Pool
}

func (b *pooledBuffer) Bytes() []byte { return b.data }
func (b *pooledBuffer) Release()      { b.pool.Put(b) }

// Alloc returns at least n bytes, which are not cleared.
func (p *Pool) Alloc(size string, n int) Buffer {
	stored, _ := p.sizes.LoadOrStore(size, new(sync.Pool))
	pool := stored.(*sync.Pool)
	if b, _ := pool.Get().(*pooledBuffer); b != nil && len(b.data) >= n {
		return b
	}
	return &pooledBuffer{make([]byte, n), pool}
}
