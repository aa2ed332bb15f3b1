package framecache

import (
	"errors"
	"slices"

	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// errRevoked closes a connection whose token was revoked.
var errRevoked = errors.New("the token was revoked")

// allowed reports what the connection's token allows now. A revocation is final for the
// connection. Safe for concurrent use.
func (c *conn) allowed() (mayRead, mayWrite bool) {
	if c.token == "" || c.server.admit == nil {
		return true, c.mayWrite
	}
	mayWrite, err := c.server.admit(c.nc, c.token)
	if err != nil {
		c.revoked.Store(true)
	}
	mayRead = !c.revoked.Load()
	return mayRead, mayRead && mayWrite
}

// allowedLocked reports whether one of the reader's connections may read. The caller holds
// Server.mu.
func (r *reader) allowedLocked() bool {
	for c := range r.conns {
		if mayRead, _ := c.allowed(); mayRead {
			return true
		}
	}
	return false
}

// refuse prepares the answer to a revoked token: no frames, and only the segments of earlier
// loans. It returns errRevoked once the program has no views. Closing the connection earlier
// would free memory that the program still reads.
func (c *conn) refuse() error {
	lent := c.lentSegments()
	if len(lent) == 0 && len(c.pins) == len(c.free) {
		return errRevoked
	}
	for range c.request.Keys {
		c.reply.Found = append(c.reply.Found, sharedmem.Found{Status: sharedmem.ReadRedis})
	}
	c.request.Segments = slices.DeleteFunc(c.request.Segments, func(id sharedmem.SegmentID) bool { return !lent[id] })
	return nil
}

func (c *conn) lentSegments() map[sharedmem.SegmentID]bool {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	lent := map[sharedmem.SegmentID]bool{}
	for l := range c.reader.loans {
		lent[l.at.Segment] = true
	}
	return lent
}
