package sqlstore

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// The format of framedb_objects.meta, in this order. uvarint is that of
// encoding/binary; a string is its length in bytes as a uvarint, and the bytes.
//
//	1 byte    the format: 1, or 2 for an object of a bucket that is marked as damaged
//	16 bytes  version of the object
//	16 bytes  xxh3-128 of its bytes, most significant byte first
//	4 bytes   CRC-32 (IEEE) of its bytes when they are a row, most significant byte first; 1 for a body (see body.go); else 0
//	uvarint   number of parts; 0 when the bytes are a row
//	uvarint   size of a part; 0 when the bytes are a row
//	uvarint   size
//	uvarint   created, modified, expires: three, in milliseconds since 1970; expires 0 is never
//	string    content type
//	uvarint   number of user entries, then name and value of each, two strings, sorted by name
//	string    only in format 2: the flaw, which is not empty
//
// An empty value means no object: the row exists only to be locked.
const (
	metaFormat   = 1
	flawedFormat = 2
)

const metaFixed = 1 + 16 + 16 + 4

func (m *meta) encode() []byte {
	b := make([]byte, 0, 128+len(m.contentType))
	b = append(b, metaFormat)
	b = append(b, m.version[:]...)
	b = append(b, m.sum[:]...)
	b = binary.BigEndian.AppendUint32(b, m.crc)
	for _, n := range []int64{int64(m.chunks), m.chunkSize, m.size, m.created, m.modified, m.expires} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	b = appendString(b, m.contentType)
	b = binary.AppendUvarint(b, uint64(len(m.user)))
	for _, name := range slices.Sorted(maps.Keys(m.user)) {
		b = appendString(appendString(b, name), m.user[name])
	}
	if m.flaw != "" {
		b[0] = flawedFormat
		b = appendString(b, m.flaw)
	}
	return b
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// decodeMeta is the inverse of encode. Empty input yields the zero value.
//
// Errors: ErrCorrupt.
func decodeMeta(b []byte) (m meta, err error) {
	if len(b) == 0 {
		return meta{}, nil
	}
	if len(b) < metaFixed || (b[0] != metaFormat && b[0] != flawedFormat) {
		return meta{}, errMeta()
	}
	copy(m.version[:], b[1:])
	copy(m.sum[:], b[17:])
	m.crc = binary.BigEndian.Uint32(b[33:])
	d := decoder{rest: b[metaFixed:]}
	m.chunks = int(d.number())
	m.chunkSize, m.size = d.number(), d.number()
	m.created, m.modified, m.expires = d.number(), d.number(), d.number()
	m.contentType = d.text()
	m.user = d.texts()
	if b[0] == flawedFormat {
		m.flaw = d.text()
		d.bad = d.bad || m.flaw == ""
	}
	if d.bad || len(d.rest) > 0 || !m.plausible() {
		return meta{}, errMeta()
	}
	return m, nil
}

func errMeta() error {
	return wire.Errorf(wire.CodeCorrupt, "the metadata of the object in the database is damaged, or newer than this program: replace or delete the object")
}

// committedMeta decodes a column that a reader selected; nil is a missing row. A row that
// exists only to be locked is never committed, so an empty value is damage.
func committedMeta(b []byte) (meta, error) {
	if b != nil && len(b) == 0 {
		return meta{}, errMeta()
	}
	return decodeMeta(b)
}

// metaOfRow decodes a row of framedb_objects. It marks damage instead of failing.
func metaOfRow(v []byte, expires int64, text []byte) meta {
	m, err := decodeMeta(text)
	var column version
	copy(column[:], v)
	if err != nil || len(text) == 0 && column != (version{}) {
		return meta{version: column, expires: expires, damaged: true}
	}
	return m
}

// plausible reports whether the sizes are consistent, so that arithmetic on them is safe.
func (m *meta) plausible() bool {
	if m.chunks == 0 {
		return m.size >= 0
	}
	return m.size > 0 && m.chunkSize > 0 && m.chunkSize <= 1<<30 && (m.size-1)/m.chunkSize+1 == int64(m.chunks)
}

// decoder consumes values from rest. It sets bad if one is truncated or invalid.
type decoder struct {
	rest []byte
	bad  bool
}

func (d *decoder) number() int64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 || v > 1<<62 {
		d.bad, d.rest = true, nil
		return 0
	}
	d.rest = d.rest[n:]
	return int64(v)
}

func (d *decoder) text() string {
	n := d.number()
	if n > int64(len(d.rest)) {
		d.bad, d.rest = true, nil
		return ""
	}
	s := string(d.rest[:n])
	d.rest = d.rest[n:]
	return s
}

func (d *decoder) texts() map[string]string {
	n := d.number()
	if n == 0 || n > objects.MaxUserBytes {
		d.bad = d.bad || n > 0
		return nil
	}
	m := make(map[string]string, n)
	for range n {
		name := d.text()
		m[name] = d.text()
	}
	return m
}
