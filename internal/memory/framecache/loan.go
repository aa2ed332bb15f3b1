package framecache

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// Loan is a frame that the agent has pinned on behalf of a reader. It lasts until End (but see
// Hand), or until the reader's last connection closes.
type Loan struct {
	server *Server
	reader *reader
	frame  *frame
	at     sharedmem.Location

	ended, kept bool // guarded by Server.mu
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
	if marks != nil {
		s.store.demand.record(cluster, keys, time.Now())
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

// Hand must be called before the loan's location is sent to the reader. If the reader has
// sharedmem.FeatureKeep, the frame then stays until both End and the reader's release. l may be nil.
func (l *Loan) Hand() {
	if l == nil || l.reader.features&sharedmem.FeatureKeep == 0 || l.at.Length < sharedmem.KeepFrom {
		return
	}
	l.server.mu.Lock()
	defer l.server.mu.Unlock()
	l.kept = true
	l.reader.kept[l.at] = append(l.reader.kept[l.at], l)
}

// End releases the frame. The reader must no longer access it, unless it keeps it; see Hand.
func (l *Loan) End() {
	l.server.mu.Lock()
	l.ended = true
	finished := l.finishedLocked()
	l.server.mu.Unlock()
	if finished {
		l.server.store.endLoan(l)
	}
}

// finishedLocked removes a loan that nobody needs any more, and reports whether it did.
func (l *Loan) finishedLocked() bool {
	finished := l.ended && !l.kept && l.reader.loans[l]
	if finished {
		delete(l.reader.loans, l)
	}
	return finished
}

// handleRelease handles a Release. It ignores unknown frames: closing the connection would end
// the program's other views.
func (c *conn) handleRelease(packet []byte) error {
	var release sharedmem.Release
	if err := release.Parse(packet); err != nil {
		return err
	}
	var finished []*Loan
	c.server.mu.Lock()
	for _, at := range release.Frames {
		loans := c.reader.kept[at]
		if len(loans) == 0 {
			continue
		}
		if c.reader.kept[at] = loans[1:]; len(loans) == 1 {
			delete(c.reader.kept, at)
		}
		if loans[0].kept = false; loans[0].finishedLocked() {
			finished = append(finished, loans[0])
		}
	}
	c.server.mu.Unlock()
	for _, l := range finished {
		c.server.store.endLoan(l)
	}
	return nil
}

func (s *Store) endLoan(l *Loan) {
	s.mu.Lock()
	defer s.unlock()
	l.reader.quota.release(l.frame.block.Size())
	s.unpinLocked(l.frame)
}
