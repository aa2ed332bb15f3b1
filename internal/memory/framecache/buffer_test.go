package framecache

import (
	"bytes"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
)

func TestBufferIsFreedAfterLastUser(t *testing.T) {
	const n = 1 << 20
	for _, writerFirst := range []bool{true, false} {
		s := newStore(t)
		var b []byte
		var release func()
		testkit.Until(t, "there is a segment", testkit.Holds(func() bool { b, release = s.buffer(n); return b != nil }))
		copy(b, "pixels")
		s.mu.Lock()
		block, _ := s.allocLocked(n)
		s.mu.Unlock()
		f := &frame{pins: 1, dropped: true, block: block, size: n}
		if s.adopt(f, b[:n-1]) || s.adopt(f, bytes.Clone(b)) || !s.adopt(f, b) {
			t.Fatal("only the whole buffer may be adopted")
		}
		locked := func(do func()) {
			s.mu.Lock()
			defer s.mu.Unlock()
			do()
		}
		locked(func() {
			if &s.arena.Bytes(f.block)[0] != &b[0] {
				t.Error("the frame has other memory than the buffer")
			}
		})
		ends := []func(){release, func() { locked(func() { s.unpinLocked(f) }) }}
		if !writerFirst {
			ends[0], ends[1] = ends[1], ends[0]
		}
		for i, want := range []int64{n, 0} {
			ends[i]()
			locked(func() {
				if used := s.arena.Used(); used != want {
					t.Errorf("writer first: %v; %d bytes are used after %d releases, want %d", writerFirst, used, i+1, want)
				}
			})
		}
	}
}
