package thumbnail

import (
	"errors"
	"iter"
)

const (
	// maxMeta bounds the box that describes the items of a HEIF, and so the memory for them. A phone writes a few KB.
	maxMeta = 1 << 20
	// maxProperties bounds those of one item.
	maxProperties = 32
	// maxJoined bounds the bytes of the items that lie in several places, which is rare.
	maxJoined = 8 << 20
)

var errBrokenHEIF = errors.New("its header is broken, or it is cut off")

// heifFile is what the box "meta" of ISO/IEC 23008-12 says about a file.
type heifFile struct {
	data    []byte
	inline  []byte // the box "idat"
	primary uint64
	items   map[uint64]*heifItem
	copied  int // bytes of the items that content has joined
}

type heifItem struct {
	kind       string
	isInline   bool
	extents    []extent
	properties []heifProperty
	tiles      []uint64
}

type extent struct{ offset, length uint64 }

type heifProperty struct {
	kind string
	body []byte
}

func readHEIF(data []byte) (*heifFile, error) {
	meta := cursor{rest: findBox(data, "meta")}
	meta.versionAndFlags()
	if meta.isShort || len(meta.rest) > maxMeta {
		return nil, errBrokenHEIF
	}

	f := &heifFile{data: data, items: map[uint64]*heifItem{}, inline: findBox(meta.rest, "idat")}
	primary := cursor{rest: findBox(meta.rest, "pitm")}
	version, _ := primary.versionAndFlags()
	f.primary = primary.id(version > 0)

	f.readKinds(cursor{rest: findBox(meta.rest, "iinf")})
	f.readLocations(cursor{rest: findBox(meta.rest, "iloc")})
	f.readTiles(cursor{rest: findBox(meta.rest, "iref")})
	f.readProperties(findBox(meta.rest, "iprp"))
	return f, nil
}

// item returns an empty item for an ID that is new.
func (f *heifFile) item(id uint64) *heifItem {
	if f.items[id] == nil {
		f.items[id] = &heifItem{}
	}
	return f.items[id]
}

func (f *heifFile) readKinds(c cursor) {
	version, _ := c.versionAndFlags()
	c.id(version > 0) // the number of entries

	for _, body := range boxes(c.rest) {
		entry := cursor{rest: body}
		version, _ := entry.versionAndFlags()
		item := f.item(entry.id(version > 2))
		entry.number(2) // its protection
		item.kind = string(entry.bytes(4))
	}
}

func (f *heifFile) readLocations(c cursor) {
	version, _ := c.versionAndFlags()
	widths := c.number(2)
	offsetBytes, lengthBytes, baseBytes, indexBytes := widths>>12, widths>>8&15, widths>>4&15, widths&15
	if version == 0 {
		indexBytes = 0
	}

	for n := c.id(version > 1); n > 0 && !c.isShort; n-- {
		item := f.item(c.id(version > 1))
		item.isInline = version > 0 && c.number(2)&15 == 1
		c.number(2) // the file that has the data
		base := c.number(baseBytes)

		extents := c.number(2)
		if lengthBytes == 0 { // an extent then reaches to the end, and may take no byte here
			extents = min(extents, 1)
		}
		for ; extents > 0 && !c.isShort; extents-- {
			c.number(indexBytes)
			item.extents = append(item.extents, extent{offset: base + c.number(offsetBytes), length: c.number(lengthBytes)})
		}
	}
}

func (f *heifFile) readTiles(c cursor) {
	version, _ := c.versionAndFlags()

	for kind, body := range boxes(c.rest) {
		if kind != "dimg" {
			continue
		}

		list := cursor{rest: body}
		item := f.item(list.id(version > 0))
		for n := list.number(2); n > 0 && !list.isShort; n-- {
			item.tiles = append(item.tiles, list.id(version > 0))
		}
	}
}

func (f *heifFile) readProperties(data []byte) {
	var all []heifProperty
	for kind, body := range boxes(findBox(data, "ipco")) {
		all = append(all, heifProperty{kind, body})
	}

	c := cursor{rest: findBox(data, "ipma")}
	version, flags := c.versionAndFlags()
	indexBytes := 1 + flags&1
	essential := uint64(1) << (8*indexBytes - 1)

	for n := c.number(4); n > 0 && !c.isShort; n-- {
		item := f.item(c.id(version > 0))
		for range c.number(1) {
			index := c.number(indexBytes) &^ essential // it counts from 1
			if index > 0 && index <= uint64(len(all)) && len(item.properties) < maxProperties {
				item.properties = append(item.properties, all[index-1])
			}
		}
	}
}

// property returns nil if the item has none of that kind.
func (it *heifItem) property(kind string) []byte {
	for _, p := range it.properties {
		if p.kind == kind {
			return p.body
		}
	}
	return nil
}

// content returns the bytes of an item, or nil if a part is missing. All calls together copy at most maxJoined bytes.
func (f *heifFile) content(it *heifItem) (joined []byte) {
	source := f.data
	if it.isInline {
		source = f.inline
	}

	for _, e := range it.extents {
		c := cursor{rest: source}
		c.bytes(e.offset)
		part := c.rest
		if e.length > 0 {
			part = c.bytes(e.length)
		}
		if len(it.extents) == 1 || len(part) == 0 {
			return part
		}

		if f.copied += len(part); f.copied > maxJoined {
			return nil
		}
		joined = append(joined, part...)
	}
	return joined
}

// boxes yields the kind and the body of each box, up to the first one that is cut off.
func boxes(data []byte) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for c := (cursor{rest: data}); len(c.rest) > 0; {
			size, kind := c.number(4), string(c.bytes(4))
			length := size - 8
			switch size {
			case 0:
				length = uint64(len(c.rest))
			case 1:
				length = c.number(8) - 16
			}

			if body := c.bytes(length); c.isShort || !yield(kind, body) {
				return
			}
		}
	}
}

// findBox returns the body of the first box of a kind, or nil.
func findBox(data []byte, kind string) []byte {
	for found, body := range boxes(data) {
		if found == kind {
			return body
		}
	}
	return nil
}

// cursor reads big-endian fields. Beyond the end it returns nothing and zeros.
type cursor struct {
	rest    []byte
	isShort bool // it has passed the end
}

func (c *cursor) bytes(n uint64) []byte {
	if n > uint64(len(c.rest)) {
		c.rest, c.isShort = nil, true
		return nil
	}

	field := c.rest[:n]
	c.rest = c.rest[n:]
	return field
}

func (c *cursor) number(width uint64) (n uint64) {
	for _, b := range c.bytes(width) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (c *cursor) versionAndFlags() (version, flags uint64) { return c.number(1), c.number(3) }

// id reads the ID of an item or a number of items, which later versions of a box store in four bytes.
func (c *cursor) id(isWide bool) uint64 {
	if isWide {
		return c.number(4)
	}
	return c.number(2)
}
