package certs

import "time"

// ForceCheck makes the next connection check the files.
func (c *Certs) ForceCheck() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.checked = c.checked.Add(-checkInterval)
}

// Advance advances the clock.
func (c *Certs) Advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.now
	c.now = func() time.Time { return before().Add(d) }
}
