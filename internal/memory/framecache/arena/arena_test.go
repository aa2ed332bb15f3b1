package arena

import (
	"bytes"
	"os"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
	"pgregory.net/rapid"

	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// unmapped is a segment without memory, for tests of the allocator alone.
func unmapped(size int64) *Segment {
	return &Segment{Segment: sharedmem.Segment{ID: newID(), Size: uint64(size)}}
}

// TestBlocksNeverOverlap compares the allocator with a map of pages.
func TestBlocksNeverOverlap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a := New(3*SegmentSize + 4*sharedmem.HugePage)
		owner := map[uint32]int{}
		blocks := map[int]Block{}
		next := 0
		check := func() {
			var used int64
			for _, b := range blocks {
				used += b.Size()
			}
			if used != a.Used() || used != int64(len(owner))*PageSize {
				t.Fatalf("%d bytes are used, not %d", used, a.Used())
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"": func(*rapid.T) { check() },
			"grow": func(*rapid.T) {
				if size := a.Plan(); size > 0 {
					a.Add(unmapped(size))
				}
			},
			"shrink": func(t *rapid.T) {
				if s := a.Remove(); s != nil {
					for page := range owner {
						if page/stride == s.slot {
							t.Fatal("a segment with blocks was removed")
						}
					}
				}
			},
			"alloc": func(t *rapid.T) {
				n := rapid.IntRange(1, SegmentSize/4).Draw(t, "bytes")
				b, ok := a.Alloc(n)
				if !ok {
					return
				}
				if b.Size() < int64(n) || b.Size()-int64(n) >= PageSize {
					t.Fatalf("a block of %d bytes for %d", b.Size(), n)
				}
				s, offset := a.Segment(b)
				if s == nil || offset+uint64(b.Size()) > s.Size {
					t.Fatalf("a block at %d is not within its segment", offset)
				}
				for page := b.first; page < b.first+b.pages; page++ {
					if other, taken := owner[page]; taken {
						t.Fatalf("page %d belongs to block %d", page, other)
					}
					owner[page] = next
				}
				blocks[next] = b
				next++
			},
			"free": func(t *rapid.T) {
				if len(blocks) == 0 {
					t.Skip("there is none")
				}
				var ids []int
				for id := range next {
					if _, found := blocks[id]; found {
						ids = append(ids, id)
					}
				}
				id := rapid.SampledFrom(ids).Draw(t, "block")
				for page := blocks[id].first; page < blocks[id].first+blocks[id].pages; page++ {
					delete(owner, page)
				}
				a.Free(blocks[id])
				delete(blocks, id)
			},
		})
		for _, b := range blocks {
			a.Free(b)
		}
		for a.Total() > 0 { // free runs were joined, so that all segments are empty
			if a.Remove() == nil {
				t.Fatalf("%d bytes of segments stay though nothing is used", a.Total())
			}
		}
	})
}

// TestArenaLimitsFragmentation: with an eighth to spare there is always room for frames of
// several sizes, in whatever order they end.
func TestArenaLimitsFragmentation(t *testing.T) {
	const limit = 8 * SegmentSize
	a := New(limit)
	for size := a.Plan(); size > 0; size = a.Plan() {
		a.Add(unmapped(size))
	}
	random := uint32(1)
	next := func(n uint32) uint32 { // the same in each run
		random = random*1664525 + 1013904223
		return random >> 8 % n
	}
	var alive []Block
	for range 200_000 {
		sizes := []uint32{40 << 10, 150 << 10, 300 << 10, 1 << 20}
		size := sizes[next(4)]
		b, ok := a.Alloc(int(size*8/10 + next(size*4/10)))
		if !ok {
			t.Fatalf("there is no room with %d of %d bytes in use", a.Used(), int64(limit))
		}
		alive = append(alive, b)
		for a.Used() > limit*7/8 {
			old := int(next(uint32(len(alive)))) // any of them: some live long
			a.Free(alive[old])
			alive[old] = alive[len(alive)-1]
			alive = alive[:len(alive)-1]
		}
	}
}

// TestReadersCannotChangeASegment tries what a program can do with the descriptor.
func TestReadersCannotChangeASegment(t *testing.T) {
	const size = 2 * sharedmem.HugePage
	s, err := Make(size)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	again, err := os.OpenFile("/proc/self/fd/"+strconv.Itoa(s.FD), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	for name, fd := range map[string]int{"the descriptor": s.FD, "opened again": int(again.Fd())} {
		if mem, err := sharedmem.Map(fd, size, true); err == nil {
			sharedmem.Unmap(mem)
			t.Errorf("%s: it can be mapped writable", name)
		}
		if _, err := unix.Pwrite(fd, []byte("x"), 0); err == nil {
			t.Errorf("%s: it can be written to", name)
		}
		if unix.Ftruncate(fd, size/2) == nil || unix.Ftruncate(fd, 2*size) == nil {
			t.Errorf("%s: it can be resized", name)
		}
		if unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 0, PageSize) == nil {
			t.Errorf("%s: its pages can be taken", name)
		}
		mem, err := sharedmem.Map(fd, size, false)
		if err != nil {
			t.Fatal(err)
		}
		if unix.Mprotect(mem, unix.PROT_READ|unix.PROT_WRITE) == nil {
			t.Errorf("%s: a mapping can be made writable", name)
		}
		copy(s.mem[size-5:], name)
		if !bytes.Equal(mem[size-5:], []byte(name)[:5]) {
			t.Errorf("%s: readers do not see what the agent writes", name)
		}
		sharedmem.Unmap(mem)
	}
}
