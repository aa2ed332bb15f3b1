package framecache

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/framedb/framedb/actors/framecache/arena"
	"github.com/framedb/framedb/client/sharedmem"
	"github.com/framedb/framedb/client/wire"
)

const (
	// offeredFor is how long a writer's copy of a frame is served after the offer was sent. It
	// must not exceed MaxAge, because Redis does not report changes to such a frame. A longer
	// time serves slower readers and takes more memory.
	offeredFor = MaxAge / 2
	// commitWithin bounds how long readers wait for a writer that has stalled.
	commitWithin = 100 * time.Millisecond
)

// errReadOnly ends the connection of a program that offers frames without the
// writer role.
var errReadOnly = errors.New("the token does not allow writing")

// takeOffer handles an offer, in which a writer gives the cache a copy of the values that
// it writes to Redis, and the commit that follows. The values are in the file fd.
func (c *conn) takeOffer(ctx context.Context, packet []byte, fd int) error {
	if !c.mayWrite {
		return errReadOnly
	}
	var offer sharedmem.Offer
	if err := offer.Parse(packet); err != nil {
		return err
	}
	err := c.cache(ctx, &offer, fd)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		_, err = c.readCommit() // too late: the result is ignored
	}
	return err
}

// cache publishes the offered values if the writer has stored them. Otherwise, also after a
// panic, it withdraws them, because readers wait for them.
func (c *conn) cache(ctx context.Context, offer *sharedmem.Offer, fd int) error {
	store := c.server.store
	var reserved []reservation
	if _, mayWrite := c.allowed(); mayWrite { // closing the connection would end its views
		reserved = store.reserve(offer)
	}
	defer func() { store.withdraw(ctx, reserved) }()
	result, err := c.receive(reserved, fd)
	if err == nil && result.Stored {
		store.publish(reserved, result)
		reserved = nil
	}
	return err
}

// receive copies the values into the arena and waits for the writer's commit.
func (c *conn) receive(reserved []reservation, fd int) (sharedmem.Commit, error) {
	for _, r := range reserved {
		if err := arena.ReadFile(fd, r.into, r.offset); err != nil {
			return sharedmem.Commit{}, err
		}
	}
	c.nc.SetDeadline(time.Now().Add(commitWithin))
	defer c.nc.SetDeadline(time.Time{})
	if err := c.send(new(sharedmem.Answer).Append(c.packet[:0]), nil); err != nil {
		return sharedmem.Commit{}, err
	}
	return c.readCommit()
}

func (c *conn) readCommit() (result sharedmem.Commit, err error) {
	n, err := c.nc.Read(c.packet)
	if err == nil {
		err = result.Parse(c.packet[:n])
	}
	return result, err
}

// reservation is a pinned frame that a writer fills. Its readers wait until it is
// published or withdrawn.
type reservation struct {
	frame  *frame
	into   []byte
	offset int64 // of the value in the writer's file
}

// reserve allocates frames for the offered values that fit.
func (s *Store) reserve(offer *sharedmem.Offer) (reserved []reservation) {
	session := s.session(offer.Cluster)
	now := time.Now() // read before sharedmem.Now, so that a delay can only make the frame expire earlier
	age := sharedmem.Now() - offer.Sent
	s.mu.Lock()
	defer s.unlock()
	if session == nil || session.ended || session.master != offer.Master || age < 0 || age >= offeredFor {
		return nil
	}
	var end int64
	for _, v := range offer.Values {
		size, offset := int(v.Length), end
		end += int64(size)
		if old := session.frames[v.Key]; old != nil {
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
			key: v.Key, count: key.Count(), of: session, ready: make(chan struct{}),
			pins: 1, offered: true, block: block, size: size, expires: now.Add(offeredFor - age),
		}
		session.frames[v.Key] = f
		reserved = append(reserved, reservation{f, s.arena.Bytes(block)[:size], offset})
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
		f.of.offered = append(f.of.offered, f)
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
		awaited[0].of.fill(ctx, awaited)
	}
}

func (s *Store) discard(reserved []reservation) (awaited []*frame) {
	s.mu.Lock()
	defer s.unlock()
	for _, r := range reserved {
		f := r.frame
		s.arena.Free(f.block)
		f.block, f.offered = arena.Block{}, false
		if f.pins--; f.pins > 0 {
			awaited = append(awaited, f)
		} else {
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
