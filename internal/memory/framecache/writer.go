package framecache

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// errReadOnly ends the connection of a program that offers frames without the
// writer role.
var errReadOnly = errors.New("the token does not allow writing")

// handleOffer handles an offer, in which a writer gives the cache a copy of the values that
// it writes to Redis, and the commit that follows. fds holds the file with the values, or is
// empty if that is the file of the previous offer.
func (c *conn) handleOffer(ctx context.Context, packet []byte, fds []int) error {
	var offer sharedmem.Offer
	if err := offer.Parse(packet); err != nil {
		return err
	}
	if !c.mayWrite {
		return errReadOnly
	}
	if len(fds) > 0 {
		if err := c.outbox.Open(fds[0]); err != nil {
			return err
		}
	}
	if offer.Use == sharedmem.ForKeeping {
		return c.keepLocal(&offer)
	}
	err := c.cache(ctx, &offer)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		_, err = c.readCommit() // too late: the result is ignored
	}
	return err
}

// cache publishes the offered values if the writer has stored them. Otherwise, also after a
// panic, it withdraws them, because readers wait for them.
func (c *conn) cache(ctx context.Context, offer *sharedmem.Offer) error {
	store := c.server.store
	var reserved []reservation
	if _, mayWrite := c.allowed(); mayWrite { // closing the connection would end its views
		reserved = store.reserve(offer)
	}
	defer func() { store.withdraw(ctx, reserved) }()
	if err := c.copyIn(reserved); err != nil {
		return err
	}
	c.nc.SetDeadline(time.Now().Add(commitTimeout))
	defer c.nc.SetDeadline(time.Time{})
	if err := c.send(new(sharedmem.Answer).Append(c.packet[:0]), nil); err != nil {
		return err
	}
	result, err := c.readCommit()
	if err == nil && result.Stored {
		store.publish(reserved, result)
		reserved = nil
	}
	return err
}

// keepLocal takes over the frame of a local source. The frame stays however long the writer needs
// for Redis, and also if the writer dies, because it may have stored the descriptor.
func (c *conn) keepLocal(offer *sharedmem.Offer) (err error) {
	store := c.server.store
	var kept sharedmem.Kept
	var result sharedmem.Commit
	if _, mayWrite := c.allowed(); mayWrite {
		if l, reserved, _ := store.reserveLocal(offer); l != nil {
			defer func() { store.commitLocal(l, result) }()
			if err := c.copyIn(reserved); err != nil {
				return err
			}
			kept.Descriptor = l.descriptor
		}
	}
	if err := c.send(kept.Append(c.packet[:0]), nil); err != nil {
		return err
	}
	commit, err := c.readCommit()
	if err == nil {
		result = commit
	}
	return err
}

func (c *conn) copyIn(reserved []reservation) error {
	for _, r := range reserved {
		if err := c.outbox.Read(r.dst, r.offset); err != nil {
			return err
		}
	}
	return nil
}

func (c *conn) readCommit() (result sharedmem.Commit, err error) {
	n, err := c.nc.Read(c.packet)
	if err == nil {
		err = result.Parse(c.packet[:n])
	}
	return result, err
}

// handleQuestion answers a question. A program that may not write learns nothing, and so makes no
// offer.
func (c *conn) handleQuestion(packet []byte) error {
	var q sharedmem.Question
	if err := q.Parse(packet); err != nil {
		return err
	}
	var wanted sharedmem.Wanted
	if _, mayWrite := c.allowed(); mayWrite {
		wanted.Sizes = c.server.store.demand.sizes(q, time.Now())
	}
	return c.send(wanted.Append(c.packet[:0]), nil)
}
