package framecache

import (
	"context"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sharedmem"
)

const (
	// offerTTL is how long a writer's copy of a frame is served after the offer was sent. It
	// must not exceed MaxAge, because Redis does not report changes to such a frame. A longer
	// time serves slower readers and takes more memory.
	offerTTL = MaxAge / 2
	// commitTimeout bounds how long readers wait for a writer that has stalled.
	commitTimeout = 100 * time.Millisecond
)

// reservation is a pinned frame that a writer fills. Its readers wait until it is
// published or withdrawn.
type reservation struct {
	frame  *frame
	dst    []byte
	value  int   // its index in the offer
	offset int64 // of the value in the writer's file
}

// reserve allocates frames for the offered values that fit.
func (s *Store) reserve(offer *sharedmem.Offer) (reserved []reservation) {
	session := s.session(offer.Cluster)
	now := time.Now() // read before sharedmem.Now, so that a delay can only make the frame expire earlier
	age := sharedmem.Now() - offer.Sent
	s.mu.Lock()
	defer s.unlock()
	if session == nil || session.ended {
		return nil
	}
	index := session.frames
	if offer.Use == sharedmem.ForConsumers { // the mark identifies such a frame, whatever its age and master
		index, age = session.forConsumers, 0
	} else if session.master != offer.Master || age < 0 || age >= offerTTL {
		return nil
	}
	var end int64
	for i, v := range offer.Values {
		size, offset := int(v.Length), end
		end += int64(size)
		if old := index[v.Key]; old != nil {
			s.dropLocked(old)
		}
		key, _, isFrame := wire.ParseDataKey(v.Key)
		if !isFrame || end > sharedmem.MaxOffered {
			continue
		}
		block, ok := s.allocLocked(size)
		if !ok {
			continue
		}
		f := &frame{
			key: v.Key, count: key.Count(), session: session, table: index, ready: make(chan struct{}),
			unbounded: offer.Use == sharedmem.ForConsumers, pins: 1, offered: true, block: block, size: size, expires: now.Add(offerTTL - age),
		}
		index[v.Key] = f
		reserved = append(reserved, reservation{f, s.arena.Bytes(block)[:size], i, offset})
	}
	return reserved
}

// publish makes frames visible after Redis has acknowledged them.
func (s *Store) publish(reserved []reservation, result sharedmem.Commit) {
	s.mu.Lock()
	defer s.unlock()
	for _, r := range reserved {
		f := r.frame
		f.mark, f.formatted = result.Mark, result.Formatted
		f.session.offered = append(f.session.offered, f)
		s.metrics.written.Inc()
		close(f.ready)
		s.unpinLocked(f)
	}
}

// withdraw discards the writer's bytes. Frames for which readers are already waiting are
// read from Redis instead.
func (s *Store) withdraw(ctx context.Context, reserved []reservation) {
	if len(reserved) == 0 {
		return
	}
	if awaited := s.discard(reserved); len(awaited) > 0 {
		defer s.unpin(awaited...) // not earlier, because a consumer may stop waiting
		awaited[0].session.fill(ctx, awaited)
	}
}

func (s *Store) unpin(frames ...*frame) {
	s.mu.Lock()
	defer s.unlock()
	for _, f := range frames {
		s.unpinLocked(f)
	}
}

func (s *Store) discard(reserved []reservation) (awaited []*frame) {
	s.mu.Lock()
	defer s.unlock()
	for _, r := range reserved {
		f := r.frame
		s.freeBlockLocked(f)
		f.offered = false
		if f.pins > 1 {
			awaited = append(awaited, f)
		} else {
			f.pins = 0
			s.dropLocked(f)
		}
	}
	return awaited
}

// expireOffered frees writers' frames that are no longer served.
func (s *session) expireOffered() {
	now := time.Now()
	s.store.mu.Lock()
	defer s.store.unlock()
	s.offered = slices.DeleteFunc(s.offered, func(f *frame) bool {
		if f.expired(now) {
			s.store.dropLocked(f)
		}
		return f.dropped
	})
}
