package arena

import "github.com/google/btree"

// run is a range of consecutive pages.
type run struct{ first, pages uint32 }

// pages is a best-fit allocator: it picks the shortest free run that is long enough, and
// the lowest among equals. Freed runs merge with their neighbours.
type pages struct {
	free   *btree.BTreeG[run]
	starts map[uint32]uint32 // first page of a free run → its length
	ends   map[uint32]uint32 // page after a free run → its first page
}

func newPages() *pages {
	shorter := func(a, b run) bool { return a.pages < b.pages || a.pages == b.pages && a.first < b.first }
	return &pages{free: btree.NewG(32, shorter), starts: map[uint32]uint32{}, ends: map[uint32]uint32{}}
}

// take returns a run of n pages, if there is one.
func (p *pages) take(n uint32) (run, bool) {
	var best run
	p.free.AscendGreaterOrEqual(run{pages: n}, func(r run) bool {
		best = r
		return false
	})
	if best.pages == 0 {
		return run{}, false
	}
	p.remove(best)
	if best.pages > n {
		p.insert(run{best.first + n, best.pages - n})
	}
	return run{best.first, n}, true
}

// release makes a run free. It must not be free already.
func (p *pages) release(r run) {
	if n, free := p.starts[r.first+r.pages]; free {
		next := run{r.first + r.pages, n}
		p.remove(next)
		r.pages += next.pages
	}
	if first, free := p.ends[r.first]; free {
		before := run{first, r.first - first}
		p.remove(before)
		r = run{first, before.pages + r.pages}
	}
	p.insert(r)
}

// takeAll removes a run if it is free as a whole and has no free neighbours.
func (p *pages) takeAll(r run) bool {
	if p.starts[r.first] != r.pages {
		return false
	}
	p.remove(r)
	return true
}

func (p *pages) insert(r run) {
	p.free.ReplaceOrInsert(r)
	p.starts[r.first] = r.pages
	p.ends[r.first+r.pages] = r.first
}

func (p *pages) remove(r run) {
	p.free.Delete(r)
	delete(p.starts, r.first)
	delete(p.ends, r.first+r.pages)
}
