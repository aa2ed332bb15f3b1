package redisstore

import (
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// meta is the parsed metadata hash of an object.
type meta struct {
	version string
	info    objects.Info
	parts   int
	part    int64  // size of each part in bytes
	sums    string // 16 bytes for each block
	// wasLarge says that an earlier version of the object was stored in parts.
	wasLarge bool
}

var metaFields = []string{"version", "size", "sum", "sums", "parts", "part", "type", "user", "created", "modified", "expires", "was_large"}

// parseMeta returns nil if the hash does not exist.
func parseMeta(key objects.Key, values []any) (*meta, error) {
	if !slices.ContainsFunc(values, func(v any) bool { return v != nil }) {
		return nil, nil
	}
	field := func(name string) string {
		text, _ := values[slices.Index(metaFields, name)].(string)
		return text
	}
	m := &meta{version: field("version"), sums: field("sums"), wasLarge: field("was_large") != "", info: objects.Info{
		Key: key, ContentType: field("type"),
		Created: timeOf(field("created")), Modified: timeOf(field("modified")), Expires: timeOf(field("expires")),
	}}
	var err error
	var ok bool
	if m.info.Sum, ok = hexSum(field("sum")); ok {
		m.info.Size, err = strconv.ParseInt(field("size"), 10, 64)
	}
	if err == nil {
		m.parts, err = strconv.Atoi(field("parts"))
	}
	m.part, _ = strconv.ParseInt(field("part"), 10, 64)
	if user := field("user"); user != "" && err == nil {
		err = json.Unmarshal([]byte(user), &m.info.User)
	}
	if !ok || err != nil || !m.plausible() {
		return nil, damagedMeta(key)
	}
	return m, nil
}

func damagedMeta(key objects.Key) error {
	return wire.Errorf(wire.CodeCorrupt, "the metadata of %q is damaged: replace or delete the object", key)
}

// plausible reports whether the sizes are consistent, so that arithmetic on them is safe.
func (m *meta) plausible() bool {
	size := m.info.Size
	return m.version != "" && size >= 0 && m.part > 0 && int64(len(m.sums)) == 16*((size+BlockSize-1)/BlockSize) &&
		(m.parts == 0 || int64(m.parts) == (size-1)/m.part+1)
}

// timeOf parses Unix milliseconds. "0" and "" yield the zero time.
func timeOf(ms string) time.Time {
	n, err := strconv.ParseInt(ms, 10, 64)
	if err != nil || n == 0 {
		return time.Time{}
	}
	return time.UnixMilli(n).UTC()
}

// verifyBlock verifies the size and checksum of block n.
func (m *meta) verifyBlock(n int64, block []byte) bool {
	if m.info.Size == 0 {
		return n == 0 && len(block) == 0
	}
	sum := objects.SumOf(block)
	return m.sums[16*n:16*n+16] == string(sum[:]) && int64(len(block)) == min(BlockSize, m.info.Size-n*BlockSize)
}

// verifiesAll reports whether the checksum of the only block is that of the object.
func (m *meta) verifiesAll() bool { return m.sums == string(m.info.Sum[:]) }
