// Package arena allocates memory that other processes can map read-only. It consists of
// sealed anonymous files (memfd), called segments, and a page allocator.
package arena

import (
	"iter"
	"maps"
	"math/rand/v2"

	"github.com/framedb/framedb/internal/memory/sharedmem"
)

const (
	// PageSize is the unit of allocation, in bytes.
	PageSize = 4 << 10
	// SegmentSize is the size of a segment, in bytes; the last segment may be smaller. It is
	// also the maximum size of a block. Smaller segments release memory sooner; larger ones
	// waste less space at their ends.
	SegmentSize = 64 << 20
	// stride is the distance between the first pages of two segments. It leaves a gap of one
	// page, so that free runs never merge across segments.
	stride = SegmentSize/PageSize + 1
)

// Arena is a set of segments. It is not safe for concurrent use.
type Arena struct {
	limit    int64
	total    int64 // bytes in segments, including planned ones
	used     int64 // bytes in blocks
	pages    *pages
	segments map[uint32]*Segment // by Segment.slot
}

// Segment is one sealed memory file, mapped writable here.
type Segment struct {
	sharedmem.Segment
	FD int // its descriptor, for readers

	mem  []byte
	slot uint32 // its first page is slot*stride
}

// Block is a piece of the arena.
type Block struct{ run }

// New makes an arena without segments. It will have at most limit bytes.
func New(limit int64) *Arena {
	return &Arena{limit: limit, pages: newPages(), segments: map[uint32]*Segment{}}
}

// Plan reserves the next segment and returns its size, or 0 if the limit is reached. The
// caller then calls Make, which is slow and needs no lock, followed by Add or Forget.
func (a *Arena) Plan() int64 {
	size := min(SegmentSize, a.limit-a.total) &^ (sharedmem.HugePage - 1)
	a.total += max(0, size)
	return max(0, size)
}

// Forget cancels a Plan after Make has failed.
func (a *Arena) Forget(size int64) { a.total -= size }

// Add makes the memory of a segment available.
func (a *Arena) Add(s *Segment) {
	for a.segments[s.slot] != nil {
		s.slot++
	}
	a.segments[s.slot] = s
	a.pages.release(s.run())
}

func (s *Segment) run() run { return run{s.slot * stride, uint32(s.Size / PageSize)} }

// Remove removes and returns an empty segment, or nil if there is none. The caller must
// close it.
func (a *Arena) Remove() *Segment {
	for slot, s := range a.segments {
		if a.pages.takeAll(s.run()) {
			delete(a.segments, slot)
			a.total -= int64(s.Size)
			return s
		}
	}
	return nil
}

// Alloc returns a block of at least n bytes, if there is room.
func (a *Arena) Alloc(n int) (Block, bool) {
	if n > SegmentSize {
		return Block{}, false
	}
	r, ok := a.pages.take(uint32(max(1, (n+PageSize-1)/PageSize)))
	a.used += int64(r.pages) * PageSize
	return Block{r}, ok
}

// Free makes the memory of a block available again.
func (a *Arena) Free(b Block) {
	a.used -= b.Size()
	a.pages.release(b.run)
}

// Segment returns the segment that a block lies in, and the block's offset there.
func (a *Arena) Segment(b Block) (s *Segment, offset uint64) {
	slot := b.first / stride
	return a.segments[slot], uint64(b.first-slot*stride) * PageSize
}

// Bytes is the memory of a block.
func (a *Arena) Bytes(b Block) []byte {
	s, offset := a.Segment(b)
	end := offset + uint64(b.Size())
	return s.mem[offset:end:end]
}

// Size is the size of a block in bytes.
func (b Block) Size() int64 { return int64(b.pages) * PageSize }

// Limit is how large the arena may become, in bytes.
func (a *Arena) Limit() int64 { return a.limit }

// Total is the size of all segments.
func (a *Arena) Total() int64 { return a.total }

// Used is the size of all blocks.
func (a *Arena) Used() int64 { return a.used }

// Segments returns all segments in unspecified order.
func (a *Arena) Segments() iter.Seq[*Segment] { return maps.Values(a.segments) }

func newID() sharedmem.SegmentID { return sharedmem.SegmentID(rand.Uint64()) }
