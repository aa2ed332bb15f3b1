package framecache

import (
	"slices"
	"time"
	"unsafe"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framecache/arena"
	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// buffers holds the memory that the agent's own writers have taken. Store.mu guards it.
type buffers struct {
	byStart map[*byte]*frame // each frame only owns a block, and is in no index
	bytes   int64
}

// Buffer returns n bytes of shared memory for one size of a source's next frame. Offer does not
// copy a value that is such a buffer, so it must not change after that. It stays valid until
// release is called, once. The result is nil if Offer would not keep that size, or if there is
// no room. s may be nil.
func (s *Server) Buffer(cluster wire.ClusterName, source wire.SourceID, size string, n int) (b []byte, release func()) {
	if s == nil || n == 0 {
		return nil, nil
	}
	store := s.store
	local := store.cfg.Local != nil && store.cfg.Local.Keeps(cluster, source)
	if !local && !slices.Contains(store.demand.sizes(sharedmem.Question{Cluster: cluster, Source: source}, time.Now()), size) {
		return nil, nil
	}
	return store.buffer(n)
}

func (s *Store) buffer(n int) (b []byte, release func()) {
	s.mu.Lock()
	defer s.unlock()
	if s.closed || s.buffers.bytes+int64(n) > s.cfg.Limit/quotaShare { // senders may stall
		return nil, nil
	}
	block, ok := s.allocLocked(n)
	if !ok {
		return nil, nil
	}
	owner := &frame{pins: 1, dropped: true, block: block, size: n}
	b = s.arena.Bytes(block)[:n:n]
	if s.buffers.byStart == nil {
		s.buffers.byStart = map[*byte]*frame{}
	}
	s.buffers.byStart[unsafe.SliceData(b)] = owner
	s.buffers.bytes += int64(n)
	return b, func() {
		s.mu.Lock()
		defer s.unlock()
		delete(s.buffers.byStart, unsafe.SliceData(b))
		s.buffers.bytes -= int64(n)
		s.unpinLocked(owner)
	}
}

// adopt makes a reserved frame use the memory of value, and reports whether that is a buffer.
// The writer keeps its buffer too, for retries and the spool.
func (s *Store) adopt(f *frame, value []byte) bool {
	s.mu.Lock()
	defer s.unlock()
	owner := s.buffers.byStart[unsafe.SliceData(value)]
	if owner == nil || owner.size != len(value) {
		return false
	}
	s.freeBlockLocked(f)
	owner.pins++
	f.block, f.owner = owner.block, owner
	return true
}

// freeBlockLocked takes a frame's memory from it.
func (s *Store) freeBlockLocked(f *frame) {
	if f.owner != nil {
		s.unpinLocked(f.owner)
	} else {
		s.arena.Free(f.block)
	}
	f.block, f.owner = arena.Block{}, nil
}
