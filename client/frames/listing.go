package frames

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"
	"unique"

	"github.com/framedb/framedb/client/wire"
)

const (
	// readAhead is how many keys a scan keeps for later pages, at 24 bytes each.
	readAhead = 1 << 20
	// maxListings bounds the cached listings of a cluster.
	maxListings = 4
	// listingIdle is how long a cached listing waits for its next page.
	listingIdle = 30 * time.Second
)

// listedKey is the compact form of a data key or, with an empty size, a count key.
type listedKey struct {
	prefix, size unique.Handle[string]
	number       uint64
}

func (k listedKey) frame() wire.FrameKey {
	return wire.FrameKey{Prefix: k.prefix.Value(), Number: k.number}
}

// listing is the sorted result of one scan: the first keys of a source after a cursor.
type listing struct {
	source    wire.SourceID
	after     *wire.FrameKey // nil on the first page
	bound     *wire.FrameKey // the first frame that was left out; nil if none was
	minFrames int            // trim keeps at least this many frames
	minKeys   int            // and at least this many keys
	trimAt    int            // length of keys at which add trims them
	keys      []listedKey
	started   time.Time
	expiry    *time.Timer // set while the listing is cached
}

func newListing(source wire.SourceID, after *wire.FrameKey, limit int) *listing {
	l := &listing{source: source, after: after, minFrames: limit, started: time.Now()}
	if after != nil { // most callers read only the first page
		l.minKeys = readAhead
	}
	l.trimAt = max(limit, l.minKeys)
	return l
}

// add records a Redis key if it belongs to the listing.
func (l *listing) add(key string) {
	k, ok := wire.ParseCountKey(key)
	size := ""
	if !ok {
		k, size, ok = wire.ParseDataKey(key)
	}
	if !ok || k.Source() != l.source || l.after != nil && compareKeys(k, *l.after) <= 0 || l.bound != nil && compareKeys(k, *l.bound) >= 0 {
		return
	}
	l.keys = append(l.keys, listedKey{unique.Make(k.Prefix), unique.Make(size), k.Number})
	if len(l.keys) > l.trimAt {
		l.trim()
	}
}

// trim sorts the keys and drops the frames that exceed the listing's limits.
func (l *listing) trim() {
	slices.SortFunc(l.keys, func(a, b listedKey) int {
		return cmp.Or(compareKeys(a.frame(), b.frame()), strings.Compare(a.size.Value(), b.size.Value()))
	})
	l.keys = slices.Compact(l.keys) // SCAN may return a key twice
	n := l.end(l.minFrames)
	for n < min(l.minKeys, len(l.keys)) {
		n = l.nextFrame(n)
	}
	if n < len(l.keys) {
		l.bound = new(l.keys[n].frame())
		l.keys = l.keys[:n]
	}
	l.trimAt = n + n/2 + 1000
}

// nextFrame returns the index of the first key after those of the frame at index i.
func (l *listing) nextFrame(i int) int {
	for frame := l.keys[i].frame(); i < len(l.keys) && l.keys[i].frame() == frame; {
		i++
	}
	return i
}

// end returns the index in l.keys just past the given number of frames.
func (l *listing) end(frames int) (n int) {
	for ; frames > 0 && n < len(l.keys); frames-- {
		n = l.nextFrame(n)
	}
	return n
}

// cut removes the given number of frames from the front of the listing and returns them.
func (l *listing) cut(frames int) page {
	p, n := page{sizes: map[wire.FrameKey][]string{}}, l.end(frames)
	for _, k := range l.keys[:n] {
		p.frames = append(p.frames, k.frame())
		if size := k.size.Value(); size != "" {
			p.sizes[k.frame()] = append(p.sizes[k.frame()], size)
		}
	}
	p.frames, l.keys = slices.Compact(p.frames), l.keys[n:]
	return p
}

// listings caches unfinished listings by the cursor of their next page.
type listings struct {
	mu       sync.Mutex
	byCursor map[string]*listing
}

// take removes and returns the listing that continues at the cursor, or nil.
func (ls *listings) take(cursor string) *listing {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.takeLocked(cursor)
}

func (ls *listings) takeLocked(cursor string) *listing {
	l := ls.byCursor[cursor]
	if l != nil {
		l.expiry.Stop()
		delete(ls.byCursor, cursor)
	}
	return l
}

// keep caches a listing if there is room. If two listings have the same cursor, it keeps
// the newer one. The older listing may lack frames that the newer listing's caller must
// see.
func (ls *listings) keep(cursor string, l *listing) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if other := ls.takeLocked(cursor); other != nil && other.started.After(l.started) {
		l = other
	}
	if len(l.keys) == 0 || len(ls.byCursor) == maxListings {
		return
	}
	if ls.byCursor == nil {
		ls.byCursor = map[string]*listing{}
	}
	ls.byCursor[cursor] = l
	l.expiry = time.AfterFunc(listingIdle, func() { ls.take(cursor) })
}
