package objectcache

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/lib/freespace"
)

// maxHeadroom is what others may write between two calls of Yield before they are refused. It is
// at most a tenth of the disk.
const maxHeadroom = 2 << 30

func (c *Cache) measure() (freespace.Space, error) {
	if c.cfg.Measure != nil {
		return c.cfg.Measure()
	}
	return freespace.Of(c.cfg.Dir)
}

// fitToDisk derives the limits that depend on the disk.
func (c *Cache) fitToDisk() error {
	disk, err := c.measure()
	if err != nil {
		return err
	}

	size := cmp.Or(disk.Size, freespace.Unlimited)
	if c.cfg.Limit == Automatic {
		c.cfg.Limit = min(size/10, maxAutomatic)
	}
	c.keepFree = c.cfg.MinFree + min(size/10, maxHeadroom)

	c.device, err = deviceOf(c.cfg.Dir)
	return err
}

// Reclaimable returns the bytes that Yield can free on the disk of path. It includes entries that
// programs have open, although their space returns only when those close them.
func (c *Cache) Reclaimable(path string) int64 {
	n := c.Bytes()
	if n == 0 {
		return 0
	}

	if device, err := deviceOf(path); err != nil || device != c.device {
		return 0
	}
	return n
}

// Yield deletes entries until others can write n bytes to the disk, with headroom for more. If that
// is not enough, it also abandons the fills in progress. It reports whether the space is free.
func (c *Cache) Yield(n int64) bool {
	if c == nil {
		return false
	}

	for {
		disk, err := c.measure()
		if err != nil {
			return false
		}

		missing := c.keepFree + n - disk.Free
		if missing <= 0 {
			return true
		}
		if !c.evictBytes(missing) {
			break
		}
	}

	c.mu.Lock()
	fills := slices.Collect(maps.Keys(c.fills))
	c.mu.Unlock()

	for _, fill := range fills {
		fill.Abandon()
	}
	return false
}

// evictBytes evicts entries of n bytes, or all. It returns false if there were none.
func (c *Cache) evictBytes(n int64) (evicted bool) {
	for goal := c.Bytes() - n; c.Bytes() > goal && c.evict(); {
		evicted = true
	}
	return evicted
}

func deviceOf(path string) (uint64, error) {
	var info unix.Stat_t
	err := unix.Stat(path, &info)
	return uint64(info.Dev), err
}

// sizeAndUse returns a file's size, and when it was last read.
func sizeAndUse(path string) (int64, time.Time, error) {
	var info unix.Stat_t
	err := unix.Stat(path, &info)
	return info.Size, time.Unix(info.Atim.Unix()), err
}
