package objectcache

import (
	"errors"
	"os"
)

// strideSize is how many bytes a fill writes between two looks at the free space. A fill of
// unknown size also reserves its space in such steps.
const strideSize = 4 << 20

// errNoRoom is returned when a fill would exceed the cache's limit or leave the disk short.
var errNoRoom = errors.New("the object cache has no room")

// Fill writes one entry, under a temporary name until Commit. Its owner must call Commit or
// Abandon. Only Abandon may be called concurrently with other methods.
type Fill struct {
	cache            *Cache
	key              Key
	file             *os.File
	reserved         int64 // changed under the cache's mu
	written, checked int64
}

// Begin starts an entry, and evicts others for it. size is -1 if it is unknown. It returns nil if
// the object does not fit, or the disk fails.
func (c *Cache) Begin(key Key, size int64) *Fill {
	if c == nil || c.cfg.Limit == 0 || size > c.cfg.Limit {
		return nil
	}

	file, err := os.CreateTemp(c.cfg.Dir, "part-"+newSecret().String())
	if err != nil {
		c.metrics.failures.Inc()
		return nil
	}

	f := &Fill{cache: c, key: key, file: file}
	c.mu.Lock()
	c.fills[f] = struct{}{}
	c.mu.Unlock()

	if !f.reserve(max(size, 0)) {
		f.Abandon()
		return nil
	}
	return f
}

// isFilling reports whether a fill of the entry is in progress.
func (c *Cache) isFilling(key Key) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	for fill := range c.fills {
		if fill.key == key {
			return true
		}
	}
	return false
}

// reserve makes room for n more bytes. It evicts nothing if they cannot fit.
func (f *Fill) reserve(n int64) bool {
	c := f.cache
	disk, err := c.measure()
	if err != nil {
		return false
	}

	c.mu.Lock()
	_, active := c.fills[f]
	fits := active && c.reserved+n <= c.cfg.Limit && disk.Free+c.stored-n >= c.keepFree
	if fits {
		c.reserved += n
		f.reserved += n
	}
	c.mu.Unlock()

	if fits {
		c.shrink()
	}
	return fits && c.Yield(n)
}

// Write implements io.Writer. After an error, the fill is abandoned.
func (f *Fill) Write(p []byte) (int, error) {
	if !f.hasRoom(int64(len(p))) {
		f.Abandon()
		return 0, errNoRoom
	}

	n, err := f.file.Write(p)
	f.written += int64(n)
	if err != nil {
		f.fail()
	}
	return n, err
}

func (f *Fill) hasRoom(n int64) bool {
	if missing := f.written + n - f.reserved; missing > 0 {
		return f.reserve(max(missing, min(strideSize, f.cache.cfg.Limit/16)))
	}
	if f.written-f.checked < strideSize {
		return true
	}

	f.checked = f.written
	return f.cache.Yield(0)
}

// Commit makes the entry visible, unless the fill has been abandoned or the disk fails.
func (f *Fill) Commit() {
	e := entry{key: f.key, size: f.written, secret: newSecret()}

	// The mode lets a program of another user open the file that it was given.
	if errors.Join(f.file.Chmod(0o444), f.file.Close()) != nil || os.Rename(f.file.Name(), f.cache.pathOf(e)) != nil {
		f.fail()
		return
	}

	c := f.cache
	c.mu.Lock()
	f.endLocked()
	former, replaced := c.addLocked(e)
	c.mu.Unlock()

	if replaced {
		os.Remove(c.pathOf(former))
	}
	c.shrink()
}

// Abandon deletes what has been written. It does nothing after Commit.
func (f *Fill) Abandon() { f.abandon() }

func (f *Fill) fail() {
	if f.abandon() {
		f.cache.metrics.failures.Inc()
	}
}

func (f *Fill) abandon() (wasActive bool) {
	f.cache.mu.Lock()
	wasActive = f.endLocked()
	f.cache.mu.Unlock()

	if wasActive {
		f.file.Close()
		os.Remove(f.file.Name())
	}
	return wasActive
}

func (f *Fill) endLocked() (wasActive bool) {
	_, wasActive = f.cache.fills[f]
	if wasActive {
		delete(f.cache.fills, f)
		f.cache.reserved -= f.reserved
	}
	return wasActive
}
