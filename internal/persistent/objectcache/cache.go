// Package objectcache keeps whole objects of other nodes as files on this one. An entry is named by
// its object's version, so it is never stale. The cache neither syncs nor verifies its files: each
// reader has the checksums, and drops an entry that is wrong. See internal/persistent/buckets/DESIGN.md.
package objectcache

import (
	"container/list"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/internal/lib/freespace"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

const (
	// Automatic is the Config.Limit that stands for a tenth of the disk, up to maxAutomatic.
	Automatic    = -1
	maxAutomatic = 50 << 30
	// maxEntries bounds the memory of the index, to about 50 MiB.
	maxEntries = 250_000
)

// Config configures a Cache.
type Config struct {
	// Dir belongs to the cache, which deletes all other files in it.
	Dir string
	// Limit bounds the bytes of all files. With 0, the cache stays empty.
	Limit int64
	// MinFree is the free space below which other users of the disk refuse to write.
	MinFree int64
	// Measure replaces the measurement of Dir's disk in tests.
	Measure func() (freespace.Space, error)
}

// Key names an entry.
type Key struct {
	// Scope names the instance. It must be a valid file name.
	Scope string
	Name  bodies.Name
}

type entry struct {
	key  Key
	size int64
	// secret ends the file's name. Each user can open a file whose name it knows, and a Key may be guessable.
	secret bodies.Name
}

func newSecret() (secret bodies.Name) {
	rand.Read(secret[:]) // never fails
	return secret
}

func (e entry) fileName() string {
	return e.key.Scope + "@" + e.key.Name.String() + "." + e.secret.String()
}

// parseEntry is the inverse of entry.fileName. A file from before format 7 has no secret.
func parseEntry(fileName string) (e entry, hasSecret, valid bool) {
	scope, rest, _ := strings.Cut(fileName, "@")
	nameText, secretText, hasSecret := strings.Cut(rest, ".")

	name, nameErr := bodies.ParseName(nameText)
	secret, secretErr := bodies.ParseName(secretText)
	return entry{key: Key{scope, name}, secret: secret}, hasSecret, nameErr == nil && (secretErr == nil || !hasSecret)
}

// Cache is safe for concurrent use. A nil Cache is always empty.
type Cache struct {
	cfg      Config
	device   uint64
	keepFree int64
	metrics  metrics

	mu       sync.Mutex
	order    list.List             // of entry, the least recently used first; guarded by mu
	entries  map[Key]*list.Element // guarded by mu
	scopes   map[string]int        // the number of entries in each; guarded by mu
	fills    map[*Fill]struct{}    // guarded by mu
	stored   int64                 // the bytes of entries; guarded by mu
	reserved int64                 // the bytes that fills may write; guarded by mu
}

// Load creates the folder, or takes over the complete files in it.
func Load(cfg Config) (*Cache, error) {
	c := &Cache{cfg: cfg, entries: map[Key]*list.Element{}, scopes: map[string]int{}, fills: map[*Fill]struct{}{}}
	c.metrics = newMetrics(c)

	err := os.MkdirAll(cfg.Dir, 0o700)
	if err == nil {
		err = c.fitToDisk()
	}
	if err == nil {
		err = c.index()
	}
	if err == nil {
		// Each name has a secret now. Others may open a file by its name, but not list the names.
		err = os.Chmod(cfg.Dir, 0o711)
	}
	if err != nil {
		return nil, fmt.Errorf("load the object cache: %w", err)
	}

	c.shrink()
	return c, nil
}

// index reads the folder. The times of access restore the order, as exactly as the file system keeps them.
func (c *Cache) index() error {
	files, err := os.ReadDir(c.cfg.Dir)
	if err != nil {
		return err
	}

	type found struct {
		entry
		used time.Time
	}
	var all []found
	for _, file := range files {
		path := filepath.Join(c.cfg.Dir, file.Name())
		e, hasSecret, valid := parseEntry(file.Name())
		size, used, err := sizeAndUse(path)
		e.size = size

		isEntry := valid && err == nil && file.Type().IsRegular()
		if isEntry && !hasSecret {
			e.secret = newSecret()
			isEntry = os.Rename(path, c.pathOf(e)) == nil
		}

		if isEntry {
			all = append(all, found{e, used})
		} else {
			os.Remove(path)
		}
	}

	slices.SortFunc(all, func(a, b found) int { return a.used.Compare(b.used) })
	for _, f := range all {
		if former, replaced := c.addLocked(f.entry); replaced {
			os.Remove(c.pathOf(former))
		}
	}
	return nil
}

func (c *Cache) pathOf(e entry) string { return filepath.Join(c.cfg.Dir, e.fileName()) }

// Open returns the file of an entry, or nil. Its bytes are not verified.
func (c *Cache) Open(key Key, size int64) *os.File {
	if c == nil {
		return nil
	}

	e, found := c.touch(key)
	if !found {
		return nil
	}

	file, err := os.Open(c.pathOf(e))
	if err != nil {
		c.Drop(key)
		return nil
	}

	if info, err := file.Stat(); err != nil || info.Size() != size {
		file.Close()
		c.Drop(key)
		return nil
	}
	return file
}

// touch marks an entry as used, and returns it.
func (c *Cache) touch(key Key) (e entry, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	element, found := c.entries[key]
	if !found {
		return entry{}, false
	}

	c.order.MoveToBack(element)
	return element.Value.(entry), true
}

// Drop deletes an entry, if it exists. Those who have opened it keep its bytes.
func (c *Cache) Drop(key Key) {
	if c == nil {
		return
	}

	c.mu.Lock()
	e, found := c.forgetLocked(key)
	c.mu.Unlock()

	if found {
		os.Remove(c.pathOf(e)) // outside of the lock, because it takes long for a large file
	}
}

// Retain deletes the entries of each scope for which exists returns false.
func (c *Cache) Retain(exists func(scope string) bool) {
	if c == nil {
		return
	}

	for _, key := range c.orphans(exists) {
		c.Drop(key)
	}
}

func (c *Cache) orphans(exists func(scope string) bool) (keys []Key) {
	c.mu.Lock()
	defer c.mu.Unlock()

	gone := map[string]bool{}
	for scope := range c.scopes {
		if !exists(scope) {
			gone[scope] = true
		}
	}
	if len(gone) == 0 {
		return nil
	}

	for key := range c.entries {
		if gone[key.Scope] {
			keys = append(keys, key)
		}
	}
	return keys
}

// Limit returns the size that the cache may reach.
func (c *Cache) Limit() int64 {
	if c == nil {
		return 0
	}
	return c.cfg.Limit
}

// Bytes returns the size of all entries.
func (c *Cache) Bytes() int64 {
	if c == nil {
		return 0
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stored
}

// addLocked returns the entry that e replaces, whose file the caller must delete.
func (c *Cache) addLocked(e entry) (former entry, replaced bool) {
	former, replaced = c.forgetLocked(e.key)

	c.entries[e.key] = c.order.PushBack(e)
	c.scopes[e.key.Scope]++
	c.stored += e.size
	return former, replaced
}

func (c *Cache) forgetLocked(key Key) (e entry, found bool) {
	element, found := c.entries[key]
	if !found {
		return entry{}, false
	}

	e = c.order.Remove(element).(entry)
	c.stored -= e.size
	delete(c.entries, key)

	c.scopes[key.Scope]--
	if c.scopes[key.Scope] == 0 {
		delete(c.scopes, key.Scope)
	}
	return e, true
}

// shrink evicts entries until the cache is within its limits.
func (c *Cache) shrink() {
	for c.isTooLarge() && c.evict() {
	}
}

func (c *Cache) isTooLarge() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stored+c.reserved > c.cfg.Limit || len(c.entries) > maxEntries
}

// evict deletes the least recently used entry. It returns false if there is none.
func (c *Cache) evict() bool {
	c.mu.Lock()
	oldest := c.order.Front()
	c.mu.Unlock()

	if oldest != nil {
		c.Drop(oldest.Value.(entry).key)
	}
	return oldest != nil
}
