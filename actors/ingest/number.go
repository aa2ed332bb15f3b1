package ingest

import (
	"sync"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

// numbers generates keys for the frames of one source that arrive without a key:
//
//	P = <source>?<spool>?<epoch>, n from 0
//
// In the key prefix P, the ID of the spool directory takes the place of the update
// counter. The agent's start time in Unix milliseconds takes the place of the restart
// counter. Keys of different agents or runs therefore never collide.
type numbers struct {
	mu   sync.Mutex
	next uint64 // guarded by mu
	// recent holds the keys of frames with an ID, so that a retry gets the same key.
	recent map[frames.FrameToken]assignedKey // guarded by mu
	order  []frames.FrameToken               // guarded by mu: oldest first
}

type assignedKey struct {
	key wire.FrameKey
	at  time.Time
}

// Limits of numbers.recent.
const (
	recentTTL = 10 * time.Minute
	maxRecent = 256
)

func (s *Service) numbersOf(source wire.SourceID) *numbers {
	s.mu.Lock()
	defer s.mu.Unlock()

	n := s.numbers[source]
	if n == nil {
		n = &numbers{recent: map[frames.FrameToken]assignedKey{}}
		s.numbers[source] = n
	}
	return n
}

// SkipNumbers uses up the numbers of frames that count as written, but are not stored.
func (s *Service) SkipNumbers(source wire.SourceID, count int) {
	n := s.numbersOf(source)
	n.mu.Lock()
	defer n.mu.Unlock()

	n.next += uint64(count)
}

// assignKey assigns a key to a frame that has none, and returns the frame's token.
func (s *Service) assignKey(source wire.SourceID, f *ingest.Frame) frames.FrameToken {
	if f.Key != (wire.FrameKey{}) {
		return f.Token(source)
	}
	n := s.numbersOf(source)
	key := func(number uint64) wire.FrameKey {
		return wire.NewFrameKey(source, uint64(s.id.Spool), s.id.Epoch, number)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if f.ID == "" {
		f.Key = key(n.next)
		n.next++
		return (&ingest.Frame{Key: f.Key}).Token(source) // the new key identifies the data, which need no hash
	}
	token := f.Token(source)
	now := time.Now()
	if old, ok := n.recent[token]; ok && now.Sub(old.at) < recentTTL {
		f.Key = old.key
		return token
	}
	f.Key = key(n.next)
	n.next++
	n.remember(token, assignedKey{f.Key, now})
	return token
}

func (n *numbers) remember(token frames.FrameToken, entry assignedKey) {
	n.recent[token] = entry
	n.order = append(n.order, token)
	for len(n.order) > maxRecent || len(n.order) > 0 && entry.at.Sub(n.recent[n.order[0]].at) > recentTTL {
		delete(n.recent, n.order[0])
		n.order = n.order[1:]
	}
}
