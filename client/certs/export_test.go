package certs

import "time"

// Later makes the next connection check the files.
func (c *Certs) Later() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.checked = c.checked.Add(-checkInterval)
}

// Pass advances the clock.
func (c *Certs) Pass(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.now
	c.now = func() time.Time { return before().Add(d) }
}
