package framecache

import (
	"time"

	"github.com/framedb/framedb/actors/framecache/arena"
)

// frame is one value of Redis, in memory or on its way there. All but key, count, of
// and ready is guarded by Store.mu.
//
//	being filled ─► in memory ─► dropped, still pinned ─► memory free
//	            ├─► no room: tried again after a moment
//	            └─► missing: dropped at once
type frame struct {
	key   string
	count string // the key that has its mark, if somebody asked for that
	of    *session
	ready chan struct{} // closed when it is filled, or cannot be

	pins    int
	dropped bool // no longer found; its memory is free with the last pin
	offered bool // a writer's copy: Redis does not report its changes
	missing bool
	block   arena.Block // empty if there was no room
	size    int
	mark    int64     // 0 if it is not known
	expires time.Time // when it is not found any more; zero for never

	older, newer *frame // in recent
}

// serves reports whether who asks for a mark may get the frame, or wait for it.
func (f *frame) serves(mark int64) bool {
	select {
	case <-f.ready:
		return mark == 0 || mark == f.mark
	default:
		return mark == 0 || f.count != ""
	}
}

func (f *frame) expired(now time.Time) bool { return !f.expires.IsZero() && !now.Before(f.expires) }

// dropLocked has a frame not be found any more.
func (s *Store) dropLocked(f *frame) {
	if f.dropped {
		return
	}
	f.dropped = true
	if f.of.frames[f.key] == f {
		delete(f.of.frames, f.key)
	}
	s.recent.remove(f)
	s.freeLocked(f)
}

func (s *Store) unpinLocked(f *frame) {
	f.pins--
	if f.dropped {
		s.freeLocked(f)
	} else if f.pins == 0 && f.block.Size() > 0 {
		s.recent.add(f)
	}
}

// freeLocked gives the memory of a dropped frame back with its last pin. Whoever
// fills a frame has a pin. Once the Store is closed no memory is used again: pins
// end with the connections of readers that may still look at it.
func (s *Store) freeLocked(f *frame) {
	if f.pins == 0 && f.block.Size() > 0 && !s.closed {
		s.arena.Free(f.block)
		f.block = arena.Block{}
	}
}

// recent is the list of frames that are not pinned, in the order in which their
// last pins ended.
type recent struct{ ends frame } // newer is the oldest one, older the newest one

func (l *recent) init() { l.ends.older, l.ends.newer = &l.ends, &l.ends }

func (l *recent) add(f *frame) {
	last := l.ends.older
	f.older, f.newer = last, &l.ends
	last.newer, l.ends.older = f, f
}

func (l *recent) remove(f *frame) {
	if f.newer != nil {
		f.older.newer, f.newer.older = f.newer, f.older
		f.older, f.newer = nil, nil
	}
}

// oldest returns the frame that nobody has looked at for the longest time, or nil.
func (l *recent) oldest() *frame {
	if l.ends.newer == &l.ends {
		return nil
	}
	return l.ends.newer
}
