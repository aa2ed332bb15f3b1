package sqlstore

import (
	"crypto/rand"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/clocks"
)

// version identifies the bytes of one Put. The zero value means that there is no object.
type version [16]byte

func newVersion() version {
	var v version
	rand.Read(v[:]) // never fails
	return v
}

// meta is the stored metadata of an object.
type meta struct {
	version     version
	chunks      int // 0: the bytes are the row of data_table
	chunkSize   int64
	size        int64
	sum         objects.Sum
	crc         uint32
	contentType string
	user        map[string]string
	created     int64 // milliseconds since 1970
	modified    int64
	expires     int64 // 0: never
	// damaged is set if the stored form cannot be decoded. Only the fields that have their own
	// column can be set then.
	damaged bool
	// flaw is the error of a read that found this version's bytes damaged; see bucket_damage.go.
	flaw string
	// These belong to the put of this version, and are not stored.
	swap        swap
	present     time.Time
	fixedExpiry time.Time // replaces the TTL
	attempts    []int64   // the time of creation in each attempt; see traces.go
}

func (m *meta) exists() bool { return m.version != version{} }

func (m *meta) expired(now int64) bool { return m.expires > 0 && m.expires <= now }

// stamp sets the times of an object that is created now.
func (m *meta) stamp(now int64, ttl time.Duration) {
	m.modified, m.created, m.expires = now, now, 0
	if !m.fixedExpiry.IsZero() {
		m.expires = max(m.fixedExpiry.UnixMilli(), 1)
		return
	}
	if ttl <= 0 {
		return
	}

	// A TTL that counts from a slow clock would end early once that clock is corrected.
	if m.present.Sub(time.UnixMilli(now)) > clocks.Tolerance {
		now = m.present.UnixMilli()
	}
	m.expires = now + int64((ttl+time.Millisecond-1)/time.Millisecond)
}

func (m *meta) info(key objects.Key) objects.Info {
	if m.damaged {
		return objects.Info{Key: key, Damaged: true}
	}
	info := objects.Info{
		Key: key, Size: m.size, Sum: m.sum, ContentType: m.contentType, User: m.user,
		Created: time.UnixMilli(m.created).UTC(), Modified: time.UnixMilli(m.modified).UTC(),
		Damaged: m.flaw != "",
	}
	if m.expires > 0 {
		info.Expires = time.UnixMilli(m.expires).UTC()
	}
	return info
}

// row describes a row of data_table without its data.
type row struct {
	present bool
	padded  bool // see isPadded
	size    int64
	crc     uint32
}

// state is the kind of object stored under a key.
type state int

const (
	stateAbsent  state = iota
	stateRow           // the row, with its metadata
	stateForeign       // the row, as another program wrote it
	stateParts         // chunks
	stateBroken        // an object whose metadata is damaged, or has a flaw
	stateCutOff        // an object whose row is damaged; see isCutOff
)

const (
	// pagePayload is how many bytes of a long value fit into one InnoDB page of 16 KiB.
	pagePayload = 16330
	// maxInline is a size up to which InnoDB keeps a value beside its key, whatever the key's length.
	maxInline = 7000
)

// isCutOff reports whether a row of this size is what a damaged page leaves of the object.
// MariaDB returns the pages before the damaged one without an error. That is nothing if the
// first page is damaged. A short value has no pages of its own, so another program has emptied it.
func (m *meta) isCutOff(size int64) bool {
	return m.exists() && m.chunks == 0 && m.size > maxInline && size < m.size && size%pagePayload == 0
}

// resolve determines the state of a key. Other programs change only data_table, so that
// table takes precedence over the metadata. If a key has both a row and parts, the row is
// newer, because a Put of parts deletes the row. A missing row was deleted, and a row with
// another size or CRC-32 was overwritten, unless it is cut off. A padded row (see isPadded)
// belongs to another key, but may still hold the object if an earlier version of FrameDB wrote it there.
func resolve(m *meta, r row, now int64) state {
	switch {
	case m.isKnownDamaged() && m.expired(now):
		return stateAbsent
	case m.damaged, m.flaw != "" && (r.present || m.chunks > 0):
		return stateBroken
	case r.present && m.exists() && m.chunks == 0 && m.size == r.size && m.crc == r.crc:
		if m.expired(now) {
			return stateAbsent
		}
		return stateRow
	case r.present && !r.padded && m.isCutOff(r.size):
		if m.expired(now) {
			return stateAbsent
		}
		return stateCutOff
	case r.present && !r.padded:
		return stateForeign
	case m.exists() && m.chunks > 0 && !m.expired(now):
		return stateParts
	}
	return stateAbsent
}
