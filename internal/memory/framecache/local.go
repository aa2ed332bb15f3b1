package framecache

import (
	"crypto/rand"
	"encoding/json"
	"slices"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framecache/arena"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// LocalSources connects a Store to the local sources of its node.
type LocalSources interface {
	// Node returns the name of this node.
	Node() wire.NodeName
	// Keeps reports whether this agent keeps the pixels that a source writes to a cluster. It
	// must not block.
	Keeps(wire.ClusterName, wire.SourceID) bool
	// Cluster returns the client of a cluster, or ErrNotFound if the cluster was removed.
	Cluster(wire.ClusterName) (*frames.Cluster, error)
}

// spillObserver is an optional part of LocalSources.
type spillObserver interface {
	// Spilled is told of a local source's frame that found no room. It must not block.
	Spilled(source wire.SourceID, bytes int64)
}

// growTimeout bounds how long a local frame waits for a new segment. Its writer waits twice as long.
const growTimeout = 500 * time.Millisecond

// localFrame is a frame of a local source. It pins its sizes, which exist nowhere else, until
// the reaper finds that Redis has deleted the frame.
type localFrame struct {
	localName
	id, descriptor, format string
	sizes                  []*frame
	bytes                  int64

	// Only the reaper uses the remaining fields, once it has the frame.
	stored          bool      // Redis has had the descriptor
	marked          bool      // the frame was announced
	incompleteSince time.Time // since when it has lacked descriptor or mark; zero if it has both
}

// localName is what consumers know of a local frame. A later frame may have the same name.
type localName struct {
	cluster wire.ClusterName
	frame   wire.FrameKey
}

// locals holds the frames of local sources. Store.mu guards it.
type locals struct {
	byID    map[string]*localFrame
	byName  map[localName]*localFrame // the latest offer
	reapers map[wire.ClusterName]*reaper
	bytes   int64
}

// localLimit leaves one reader's quota to the frames of other sources.
func (s *Store) localLimit() int64 { return s.cfg.Limit - s.cfg.Limit/quotaShare }

// describe returns a local frame without memory, or nil unless the offer has distinct sizes of
// one frame that this agent may keep.
func (s *Store) describe(offer *sharedmem.Offer) *localFrame {
	if s.cfg.Local == nil || len(offer.Values) == 0 {
		return nil
	}
	first, _, _ := wire.ParseDataKey(offer.Values[0].Key)
	if !s.cfg.Local.Keeps(offer.Cluster, first.Source()) {
		return nil
	}
	l := &localFrame{localName: localName{offer.Cluster, first}, id: rand.Text(), format: offer.Format}
	d := frames.Descriptor{Node: s.cfg.Local.Node(), ID: l.id, Format: offer.Format, Sizes: map[string]int64{}}
	for _, v := range offer.Values {
		key, size, _ := wire.ParseDataKey(v.Key)
		if key != first || frames.CheckSizes(size) != nil {
			return nil
		}
		d.Sizes[size] = int64(v.Length)
		l.bytes += max(1, (int64(v.Length)+arena.PageSize-1)/arena.PageSize) * arena.PageSize
	}
	text, _ := json.Marshal(d) // it has only strings and numbers
	l.descriptor = string(text)
	if len(d.Sizes) != len(offer.Values) || len(d.Sizes) > wire.MaxIngestSizes || l.bytes > min(sharedmem.MaxOffered, s.localLimit()) ||
		(&groupstore.Announcement{Frame: first, Format: offer.Format}).Check() != nil {
		return nil
	}
	return l
}

// reserveLocal allocates all sizes of a local source's frame, or returns nil. full reports that
// there will be room when other local frames are gone. commitLocal must follow.
func (s *Store) reserveLocal(offer *sharedmem.Offer) (l *localFrame, reserved []reservation, full bool) {
	if l = s.describe(offer); l == nil || s.hidesSizes(l.localName, offer.Values) {
		return nil, nil, false
	}
	var late <-chan time.Time
	timedOut := false
	for !timedOut {
		var grown <-chan struct{}
		if reserved, grown, full = s.placeLocal(l, offer.Values); reserved != nil {
			return l, reserved, false
		} else if grown == nil {
			break
		}
		if late == nil {
			late = time.After(growTimeout)
		}
		select {
		case <-grown:
		case <-late:
			timedOut = true
		}
	}
	s.metrics.declined.Inc()

	// A segment that is late on a busy machine is no lack of room.
	if observer, ok := s.cfg.Local.(spillObserver); ok && !timedOut {
		observer.Spilled(l.frame.Source(), l.bytes)
	}
	return nil, nil, full
}

// hidesSizes reports whether a local frame with this name has a size that values lack. A new
// descriptor would take that size from readers by key.
func (s *Store) hidesSizes(name localName, values []sharedmem.Value) bool {
	s.mu.Lock()
	defer s.unlock()
	former := s.locals.byName[name]
	return former != nil && slices.ContainsFunc(former.sizes, func(f *frame) bool {
		return !slices.ContainsFunc(values, func(v sharedmem.Value) bool { return v.Key == f.key })
	})
}

// placeLocal allocates and registers a local frame. If there is no room but a segment is being
// made, it returns a channel that is closed when that is there.
func (s *Store) placeLocal(l *localFrame, values []sharedmem.Value) (reserved []reservation, grown <-chan struct{}, full bool) {
	s.mu.Lock()
	defer s.unlock()
	if s.closed || s.localFullLocked(l.bytes) {
		return nil, nil, !s.closed
	}
	var offset int64
	for i, v := range values {
		block, ok := s.allocLocked(int(v.Length))
		if !ok {
			for _, r := range reserved {
				s.unpinLocked(r.frame)
			}
			s.wakeReapersLocked()
			return nil, s.grown, s.locals.bytes > s.localLimit()/2
		}
		f := &frame{key: v.Key, ready: make(chan struct{}), unbounded: true, pins: 1, dropped: true, block: block, size: int(v.Length)}
		reserved = append(reserved, reservation{f, s.arena.Bytes(block)[:f.size], i, offset})
		offset += int64(f.size)
	}
	for _, r := range reserved {
		l.sizes = append(l.sizes, r.frame)
	}
	s.locals.byID[l.id], s.locals.byName[l.localName] = l, l
	s.locals.bytes += l.bytes
	return reserved, nil, false
}

// localFullLocked reports whether local frames leave no room for n more bytes. If so, it has
// the reapers look for deleted frames.
func (s *Store) localFullLocked(n int64) bool {
	full := s.locals.bytes+n > s.localLimit()
	if full {
		s.wakeReapersLocked()
	}
	return full
}

// commitLocal wakes the consumers that wait for a local frame, and hands it to the reaper. A
// write that is not known to have succeeded may have all the same.
func (s *Store) commitLocal(l *localFrame, result sharedmem.Commit) {
	s.mu.Lock()
	defer s.unlock()
	if l.stored = result.Stored; l.stored {
		s.metrics.written.Add(float64(len(l.sizes)))
	}
	for _, f := range l.sizes {
		f.mark = result.Mark
		close(f.ready)
	}
	l.marked = result.Mark != 0
	s.reapLocked(l)
}

// releaseLocalLocked ends a local frame. Loans and views of it stay valid.
func (s *Store) releaseLocalLocked(l *localFrame) {
	delete(s.locals.byID, l.id)
	if s.locals.byName[l.localName] == l {
		delete(s.locals.byName, l.localName)
	}
	s.locals.bytes -= l.bytes
	for _, f := range l.sizes {
		s.unpinLocked(f)
	}
}

// pinLocked pins the size that a key names and returns it, or nil. l may be nil.
func (l *localFrame) pinLocked(key string) *frame {
	if l == nil {
		return nil
	}
	if frame, size, _ := wire.ParseDataKey(key); frame != l.frame { // a stage has forwarded it
		key = l.frame.Data(size)
	}
	i := slices.IndexFunc(l.sizes, func(f *frame) bool { return f.key == key })
	if i < 0 {
		return nil
	}
	l.sizes[i].pins++
	return l.sizes[i]
}

// claimLocal pins the local frames that a consumer asks for. The other elements are nil.
func (s *Store) claimLocal(q query) []*frame {
	claimed := make([]*frame, len(q.keys))
	if q.marks == nil {
		return claimed
	}
	s.mu.Lock()
	defer s.unlock()
	for i, key := range q.keys {
		if len(s.locals.byName) > 0 && q.marks[i].At != 0 {
			name, _, _ := wire.ParseDataKey(key)
			claimed[i] = s.locals.byName[localName{q.cluster, name}].pinLocked(key)
		}
	}
	return claimed
}

// ReadLocal returns the data of a key from the local frame whose descriptor has this ID. The data
// is read-only and valid until release is called, once. s may be nil.
func (s *Server) ReadLocal(id, key string) (data []byte, release func(), found bool) {
	if s == nil {
		return nil, nil, false
	}
	store := s.store
	store.mu.Lock()
	defer store.unlock()
	f := store.locals.byID[id].pinLocked(key) // nobody knows the ID before the data is complete
	if f == nil {
		return nil, nil, false
	}
	return store.arena.Bytes(f.block)[:f.size:f.size], func() { store.unpin(f) }, true
}
