package framecache

import (
	"context"

	"github.com/framedb/framedb/client/sharedmem"
	"github.com/framedb/framedb/client/wire"
)

// Loan is a frame that the agent has pinned on behalf of a reader. It lasts until End, or
// until the reader's last connection closes.
type Loan struct {
	server *Server
	reader *reader
	frame  *frame
	at     sharedmem.Location
}

// Location returns the frame's position, from which the reader's client creates a view.
func (l *Loan) Location() sharedmem.Location { return l.at }

// Start returns the first bytes of the frame, n at most.
func (l *Loan) Start(n int) []byte {
	s := l.server.store
	s.mu.Lock()
	defer s.unlock()
	return s.arena.Bytes(l.frame.block)[:min(uint64(n), l.at.Length)]
}

// Lend pins frames of a cluster for the reader with this ID. marks is nil or holds the
// mark with which each frame was announced. A loan is nil if the reader needs a copy
// instead: it has no connection with a valid token or no quota left, the memory is full, the master is
// unreachable, or the key no longer holds that frame.
func (s *Server) Lend(ctx context.Context, id uint64, cluster wire.ClusterName, keys []string, marks []Mark) []*Loan {
	loans := make([]*Loan, len(keys))
	s.mu.Lock()
	r := s.readers[id]
	s.mu.Unlock()
	if r == nil {
		return loans
	}
	for i, f := range s.store.find(ctx, query{cluster: cluster, keys: keys, marks: marks, quota: &r.quota}) {
		if f.status == sharedmem.InMemory {
			loans[i] = &Loan{server: s, reader: r, frame: f.frame, at: f.at}
		}
	}
	s.mu.Lock()
	gone := !r.allowedLocked()
	for _, l := range loans {
		if l != nil && !gone {
			r.loans[l] = true
		}
	}
	s.mu.Unlock()
	if gone {
		for i, l := range loans {
			if l != nil {
				s.store.endLoan(l)
				loans[i] = nil
			}
		}
	}
	return loans
}

// End releases the frame. The reader must no longer access it.
func (l *Loan) End() {
	l.server.mu.Lock()
	lent := l.reader.loans[l]
	delete(l.reader.loans, l)
	l.server.mu.Unlock()
	if lent {
		l.server.store.endLoan(l)
	}
}

func (s *Store) endLoan(l *Loan) {
	s.mu.Lock()
	defer s.unlock()
	l.reader.quota.give(l.frame.block.Size())
	s.unpinLocked(l.frame)
}
