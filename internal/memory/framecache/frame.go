package framecache

import (
	"time"

	"github.com/framedb/framedb/internal/memory/framecache/arena"
)

// frame is a Redis value that is cached or being read. Store.mu guards all fields except
// key, count, of, in, ready and unbounded.
//
//	being filled ─► in memory ─► dropped, still pinned ─► memory free
//	            ├─► no room: tried again after a moment
//	            └─► missing: dropped at once
type frame struct {
	key     string
	count   string            // see Mark.Count; empty if no mark is needed
	session *session          // nil for a frame of a local source
	table   map[string]*frame // the session's map that holds it
	ready   chan struct{}     // closed when filling has succeeded or failed
	// unbounded is set if the frame's writer may take any time to commit it.
	unbounded bool

	pins      int
	dropped   bool // removed from the cache; releasing the last pin frees its memory
	offered   bool // a writer's copy: Redis does not report its changes
	missing   bool
	formatted bool        // the key has an expiry time, which may record a format
	block     arena.Block // empty if there was no room
	owner     *frame      // of block, if that is a writer's buffer; it is pinned
	size      int
	mark      int64     // 0 if it is not known
	expires   time.Time // when it stops being served; zero for never

	older, newer *frame // neighbours in Store.lru
}

// isReady reports whether filling has ended.
func (f *frame) isReady() bool {
	select {
	case <-f.ready:
		return true
	default:
		return false
	}
}

// serves reports whether a request for mark may use the frame, or wait for it.
func (f *frame) serves(mark int64) bool {
	if f.isReady() {
		return mark == 0 || mark == f.mark
	}
	return mark == 0 || f.count != ""
}

func (f *frame) expired(now time.Time) bool { return !f.expires.IsZero() && !now.Before(f.expires) }

// dropLocked removes a frame from the cache. Existing pins stay valid.
func (s *Store) dropLocked(f *frame) {
	if f.dropped {
		return
	}
	f.dropped = true
	if f.table[f.key] == f {
		delete(f.table, f.key)
	}
	s.lru.remove(f)
	s.freeLocked(f)
}

func (s *Store) unpinLocked(f *frame) {
	f.pins--
	if f.dropped {
		s.freeLocked(f)
	} else if f.pins == 0 && f.block.Size() > 0 {
		s.lru.add(f)
	}
}

// freeLocked frees the memory of a dropped frame that has no pins. A frame is pinned while
// it is filled. After Close, memory is never reused: closing the connections releases the
// pins of readers that may still use their views.
func (s *Store) freeLocked(f *frame) {
	if f.pins == 0 && f.block.Size() > 0 && !s.closed {
		s.freeBlockLocked(f)
	}
}

// lruList is the LRU list of unpinned frames.
type lruList struct{ sentinel frame } // sentinel: sentinel.newer is the oldest frame, sentinel.older the newest

func (l *lruList) init() { l.sentinel.older, l.sentinel.newer = &l.sentinel, &l.sentinel }

func (l *lruList) add(f *frame) {
	last := l.sentinel.older
	f.older, f.newer = last, &l.sentinel
	last.newer, l.sentinel.older = f, f
}

func (l *lruList) remove(f *frame) {
	if f.newer != nil {
		f.older.newer, f.newer.older = f.newer, f.older
		f.older, f.newer = nil, nil
	}
}

// oldest returns the least recently used frame, or nil.
func (l *lruList) oldest() *frame {
	if l.sentinel.newer == &l.sentinel {
		return nil
	}
	return l.sentinel.newer
}
