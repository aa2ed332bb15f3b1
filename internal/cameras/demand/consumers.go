// Package demand decides which frames of a camera nobody would get, so that they need not be
// copied and stored. See DESIGN.md.
package demand

import (
	"sync"
	"time"
)

// slowFrames is how many frames must pass during a consumer's work before any is skipped. It then
// waits for the next frame, which would halve the rate of a consumer that almost keeps up.
const slowFrames = 4

// Consumers knows what the consumers of one agent are doing, by their sessions. The zero value is
// ready for concurrent use.
type Consumers struct {
	sessions sync.Map // of *Consumer
}

// Add registers a consumer. Remove must follow.
func (cs *Consumers) Add(session string) *Consumer {
	c := &Consumer{}
	cs.sessions.Store(session, c)
	return c
}

// Remove forgets a consumer.
func (cs *Consumers) Remove(session string) { cs.sessions.Delete(session) }

// areBusy reports whether all sessions are this agent's, and can do without a camera's next frame.
func (cs *Consumers) areBusy(sessions []string, interval time.Duration, now time.Time) bool {
	for _, session := range sessions {
		c, found := cs.sessions.Load(session)
		if !found || !c.(*Consumer).isBusy(slowFrames*interval, now) {
			return false
		}
	}
	return true
}

// Request describes a consumer's request for frames.
type Request struct {
	Frames  int
	Sources int // that the consumer reads
	Wait    time.Duration
}

// Consumer follows the requests of one consumer. It is safe for concurrent use.
type Consumer struct {
	mu      sync.Mutex
	request Request          // guarded by mu: the latest
	served  time.Time        // guarded by mu: zero from a request until the consumer gets a frame
	worked  [2]time.Duration // guarded by mu: on each of its last frames
}

// Asked notes a request.
func (c *Consumer) Asked(r Request, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if !c.served.IsZero() {
		c.worked = [2]time.Duration{c.worked[1], now.Sub(c.served)}
	}
	c.request, c.served = r, time.Time{}
}

// Served notes that the consumer has got a frame.
func (c *Consumer) Served(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.served = now
}

// isBusy reports whether the consumer is at work that takes at least slow, and will then wait for a frame.
func (c *Consumer) isBusy(slow time.Duration, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	// Batches, turns among sources, and polling all need frames that wait already.
	if c.served.IsZero() || c.request.Frames > 1 || c.request.Sources > 1 || c.request.Wait < slow {
		return false
	}
	return min(c.worked[0], c.worked[1]) >= slow || now.Sub(c.served) >= slow
}
