package sqlstore

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// The format of a body's record, in this order. uvarint and string are as in metaformat.go.
//
//	17 bytes  "framedb record 1\n"; the digit is the format
//	uvarint   the key space: 0 for the visible objects, 1 for the hidden ones
//	string    the key
//	string    the metadata in format 1 of metaformat.go: version, checksum, size, times, expiry, type and user entries
//	string    the checksum of each block of the body; see bodies.Summer
//	16 bytes  xxh3-128 of all bytes before these, most significant byte first
const recordHead = "framedb record 1\n"

// Record is all that the database knows of an object with a body. It never changes, because each
// change of an object is a put of a new version.
type Record struct {
	isHidden bool
	key      objects.Key
	meta     meta
	sums     []byte
}

// Name returns the name of the body.
func (r *Record) Name() bodies.Name { return bodies.Name(r.meta.version) }

// Key returns the key of the object.
func (r *Record) Key() objects.Key { return r.key }

// Size returns the bytes of the body.
func (r *Record) Size() int64 { return r.meta.size }

func (r *Record) encode() []byte {
	var space uint64
	if r.isHidden {
		space = 1
	}
	m := r.meta
	m.flaw = "" // a mark can be cleared, and the next read finds the damage again

	b := binary.AppendUvarint([]byte(recordHead), space)
	b = appendString(b, string(r.key))
	b = appendString(b, string(m.encode()))
	b = appendString(b, string(r.sums))

	sum := objects.SumOf(b)
	return append(b, sum[:]...)
}

// DecodeRecord reads what a bodies.Recorder was given.
//
// Errors: ErrCorrupt.
func DecodeRecord(data []byte) (Record, error) {
	end := len(data) - len(objects.Sum{})
	if end < len(recordHead) || objects.SumOf(data[:end]) != objects.Sum(data[end:]) {
		return Record{}, wire.Errorf(wire.CodeCorrupt, "its record is damaged")
	}

	d := decoder{rest: data[len(recordHead):end]}
	r := Record{isHidden: d.number() == 1}
	r.key = objects.Key(d.text())
	m, err := decodeMeta([]byte(d.text()))
	r.meta, r.sums = m, []byte(d.text())

	// The comparison also covers the head, and everything that the decoder has skipped.
	if err != nil || !r.plausible() || !bytes.Equal(r.encode(), data) {
		return Record{}, wire.Errorf(wire.CodeCorrupt, "its record is not valid, or newer than this program")
	}
	return r, nil
}

// plausible reports whether a put can have written the record.
func (r *Record) plausible() bool {
	m := &r.meta
	blocks := (m.size + bodies.BlockSize - 1) / bodies.BlockSize

	isBody := m.exists() && m.hasBody() && m.chunkSize == extentSize
	return isBody && int64(len(r.sums)) == blocks*bodies.SumSize && r.key.Validate() == nil
}

// replaces reports whether the record is newer than a version of its key. The name decides a tie,
// so that the order in which records are read does not matter.
func (r *Record) replaces(other *meta) bool {
	if r.meta.modified != other.modified {
		return r.meta.modified > other.modified
	}
	return slices.Compare(r.meta.version[:], other.version[:]) > 0
}
