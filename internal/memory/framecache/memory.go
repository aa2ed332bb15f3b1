package framecache

import (
	"time"

	"github.com/framedb/framedb/internal/memory/framecache/arena"
)

// shrinkInterval is how often the Store may close an unneeded segment. A shorter interval
// follows demand more closely but recreates segments more often, at 1 ms/MiB.
const shrinkInterval = 10 * time.Second

// allocLocked allocates n bytes. It evicts unpinned frames, oldest first, until there is
// room.
func (s *Store) allocLocked(n int) (arena.Block, bool) {
	if s.arena.Total()-s.arena.Used() < arena.SegmentSize/2+int64(n) {
		s.growLocked() // in advance, because creating a segment is slow
	}
	for {
		if b, ok := s.arena.Alloc(n); ok {
			s.peak = max(s.peak, s.arena.Used())
			return b, true
		}
		old := s.lru.oldest()
		if old == nil {
			return arena.Block{}, false
		}
		s.dropLocked(old)
		s.metrics.evicted.Inc()
	}
}

// growLocked creates another segment in the background, if the limit allows.
func (s *Store) growLocked() {
	if s.grown != nil || s.closed {
		return
	}
	size := s.arena.Plan()
	if size == 0 {
		return
	}
	s.grown = make(chan struct{})
	s.work.Go(func() {
		segment, err := arena.Make(size)
		s.mu.Lock()
		defer s.unlock()
		close(s.grown)
		s.grown = nil
		if err != nil {
			s.arena.Forget(size)
			s.log.Warn("cannot grow shared memory; readers get copies", "bytes", size, "err", err)
			return
		}
		s.arena.Add(segment)
		if !s.shrinking && !s.closed {
			s.shrinking = true
			s.work.Go(s.shrink)
		}
	})
}

// shrink periodically closes unneeded segments. It returns when the arena has no segments
// left or the Store is closed.
func (s *Store) shrink() {
	next := time.NewTicker(shrinkInterval)
	defer next.Stop()
	for {
		select {
		case <-next.C:
		case <-s.ctx.Done():
			return
		}
		unused, more := s.shrinkOnce()
		if unused != nil {
			unused.Close()
		}
		if !more {
			return
		}
	}
}

// shrinkOnce removes a segment if the peak use since the last call did not need it. It
// reports whether any segments remain.
func (s *Store) shrinkOnce() (unused *arena.Segment, more bool) {
	s.mu.Lock()
	defer s.unlock()
	peak := s.peak
	s.peak = s.arena.Used()
	// Leave enough room that allocLocked does not grow the arena again.
	if !s.closed && (peak == 0 || s.arena.Total()-peak > 2*arena.SegmentSize) {
		if unused = s.arena.Remove(); unused != nil {
			s.closedSegments.Add(1)
		}
	}
	s.shrinking = s.arena.Total() > 0
	return unused, s.shrinking
}
