package backup

import (
	"context"
	"sync"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/prefetch"
)

// A pack is a piece with the bytes of small objects that follow each other in the order of their keys.
// An object's key and size decide whether it ends a pack. So a change leaves all other packs as they
// were, and the next backup finds those by their content.
const (
	// maxPacked is the size of the largest object in a pack.
	maxPacked = prefetch.MaxObject
	// An object weighs its size and objectWeight. A pack weighs packWeight on average, and so has
	// about 500 tiny objects, or 1 MiB of larger ones.
	objectWeight  = 2 << 10
	packWeight    = 1 << 20
	maxPackWeight = 4 * packWeight
)

func (it item) fitsPack() bool {
	return !it.named && !it.info.Foreign && !it.info.Damaged && it.info.Size > 0 && it.info.Size <= maxPacked
}

// packer divides a sorted listing into the objects of packs.
type packer struct {
	send   func([]item) error
	items  []item
	weight uint64
}

func (p *packer) add(it item) error {
	weight := uint64(it.info.Size) + objectWeight
	p.items = append(p.items, it)
	p.weight += weight

	if xxh3.HashString(string(it.info.Key))%packWeight < weight || p.weight >= maxPackWeight {
		return p.flush()
	}
	return nil
}

func (p *packer) flush() error {
	items := p.items
	p.items, p.weight = nil, 0

	if len(items) == 0 {
		return nil
	}
	return p.send(items)
}

// limitAfter returns a size for the next page at which the listing can probably bring all small objects.
func limitAfter(page objects.Page) int {
	const minLimit = 16

	size := int64(1)
	for _, info := range page.Objects {
		if info.Size <= maxPacked && !info.Linked {
			size += info.Size
		}
	}

	fitting := int64(len(page.Objects)) * (prefetch.MaxBytes * 3 / 4) / size
	return int(min(max(fitting, minLimit), objects.MaxPage))
}

// transferGroup adds one object to the backup, or several as a pack.
func (br *backupRun) transferGroup(ctx context.Context, group []item) error {
	if len(group) == 1 {
		return br.transfer(ctx, group[0])
	}

	var pack []byte
	var entries []Entry
	for _, it := range group {
		if it.data == nil && !br.readSmall(ctx, &it) {
			if err := br.transfer(ctx, it); err != nil { // it knows what to do for each error
				return err
			}
			continue
		}

		entries = append(entries, Entry{Info: it.info, Offset: new(int64(len(pack)))})
		pack = append(pack, it.data...)
	}
	if len(entries) == 0 {
		return nil
	}

	p, sent, err := br.upload(ctx, pack)
	if err != nil {
		return objectError(entries[0].Key, err)
	}
	pieces := []piece{p.id()}
	for i := range entries {
		entries[i].Pieces = pieces
	}

	if err := br.body.add(ctx, entries...); err != nil {
		return err
	}
	br.count(p.Size, sent)
	br.tracker.add(Progress{Objects: int64(len(entries))})
	return nil
}

// readSmall reads an object whose bytes the listing has not brought, and reports whether it still fits a pack.
func (br *backupRun) readSmall(ctx context.Context, it *item) bool {
	data, info, err := br.store.ReadAll(ctx, it.info.Key, maxPacked)
	read := item{info: info, data: data}
	if err != nil || info.Linked || !read.fitsPack() {
		return false
	}

	*it = read
	return true
}

// maxCarried bounds the damaged objects that one backup looks for in the backup before.
const maxCarried = 100_000

// damagedList has the small objects that cannot be read. It is safe for concurrent use.
type damagedList struct {
	mu    sync.Mutex
	byKey map[objects.Key]damagedObject // guarded by mu until all transfers have ended
}

type damagedObject struct {
	info  objects.Info
	cause error
}

func (d *damagedList) add(info objects.Info, cause error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.byKey == nil {
		d.byKey = map[objects.Key]damagedObject{}
	}
	d.byKey[info.Key] = damagedObject{info, cause}
}

func (d *damagedList) isFull() bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	return len(d.byKey) >= maxCarried
}

// mayCarryOver reports whether a pack of the backup before may have the bytes of a damaged object.
func (br *backupRun) mayCarryOver(it item) bool {
	hasPacks := br.latest != nil && br.latest.Format >= packedFormat
	return hasPacks && it.info.Size > 0 && it.info.Size <= maxPacked && !br.damaged.isFull()
}

// carryOver takes the intact bytes of damaged objects from the packs of the backup before, so that this
// one can repair them too. The index cannot find them, because it knows only whole pieces.
func (br *backupRun) carryOver(ctx context.Context) error {
	damaged := br.damaged.byKey
	if len(damaged) == 0 {
		return nil
	}

	err := br.location.entries(ctx, *br.latest, func(e Entry) error {
		info := damaged[e.Key].info
		if !e.isPacked() || info.Sum != e.Sum || info.Size != e.Size {
			return nil
		}
		pack, isStored := br.index.piece(e.Pieces[0].content)
		if !isStored {
			return nil
		}

		delete(damaged, e.Key)
		br.tracker.add(Progress{Objects: 1, Bytes: info.Size})
		info.Damaged = false
		return br.body.add(ctx, Entry{Info: info, Pieces: []piece{pack.id()}, Offset: e.Offset})
	})
	if err != nil && wire.CodeOf(err) != wire.CodeCorrupt {
		return err
	}

	for key, object := range damaged {
		if !br.opts.SkipDamaged {
			return errDamaged(key, object.cause)
		}
		br.skipped.add(key, object.cause)
		br.tracker.add(Progress{Objects: 1, Bytes: object.info.Size})
	}
	return nil
}
