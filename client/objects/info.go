package objects

import (
	"encoding/hex"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/wire"
)

// Sum is the checksum of an object's bytes: xxh3-128 (seed 0), most
// significant byte first. It guards against damage, not against an attacker.
type Sum [16]byte

// SumOf is the checksum of data.
func SumOf(data []byte) Sum { return xxh3.Hash128(data).Bytes() }

// Summer computes the Sum of all that is written to it.
type Summer struct{ hash *xxh3.Hasher128 }

// NewSummer returns an empty Summer.
func NewSummer() *Summer { return &Summer{xxh3.New128()} }

// Write never fails.
func (s *Summer) Write(p []byte) (int, error) { return s.hash.Write(p) }

// Sum returns the checksum of the bytes written so far.
func (s *Summer) Sum() Sum { return s.hash.Sum128().Bytes() }

// ParseSum parses the 32 hexadecimal digits that String returns.
//
// Errors: ErrInvalidArgument.
func ParseSum(s string) (Sum, error) {
	var sum Sum
	if len(s) != 2*len(sum) {
		return sum, wire.Errorf(wire.CodeInvalidArgument, "checksum %q is not %d hexadecimal digits", s, 2*len(sum))
	}
	if _, err := hex.Decode(sum[:], []byte(s)); err != nil {
		return sum, wire.Errorf(wire.CodeInvalidArgument, "checksum %q is not hexadecimal", s)
	}
	return sum, nil
}

func (s Sum) String() string { return hex.EncodeToString(s[:]) }

// MarshalText returns the same text as String.
func (s Sum) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText calls ParseSum.
func (s *Sum) UnmarshalText(text []byte) (err error) {
	*s, err = ParseSum(string(text))
	return err
}

// ETag is the strong entity tag of HTTP for bytes with this checksum, quotes
// included. It says nothing about metadata.
func (s Sum) ETag() string { return `"` + s.String() + `"` }

// Info is the metadata of an object.
type Info struct {
	Key Key `json:"key"`
	// Size in bytes.
	Size int64 `json:"size"`
	// Sum is the checksum of the whole object, unless that is Linked.
	Sum Sum `json:"checksum"`
	// ContentType is set by the writer and may be empty.
	ContentType string `json:"content_type,omitempty"`
	// User is the writer's own metadata.
	User map[string]string `json:"user,omitempty"`
	// Created is when the key was created, and Modified when this version was stored. Both use
	// the database's clock, to the millisecond. They are zero for a foreign object.
	Created  time.Time `json:"created,omitzero"`
	Modified time.Time `json:"modified,omitzero"`
	// Expires is when the object expires, or zero for never.
	Expires time.Time `json:"expires,omitzero"`
	// Foreign is true if another program wrote the value directly to the database. It has no
	// metadata. Its Sum is computed when it is read, so it cannot reveal earlier damage.
	Foreign bool `json:"foreign,omitempty"`
	// Damaged is true in a listing if reading the object returns ErrCorrupt. It can be replaced or
	// deleted. If its metadata cannot be read, only Key is set. If a bucket has found its bytes
	// damaged, the other fields describe what was stored.
	Damaged bool `json:"damaged,omitempty"`
	// Linked is true for a file that a link shows. It cannot be replaced or deleted, and its times are
	// the file's. Its Sum is a stamp, which changes with the file's size and time, and says nothing
	// about its bytes.
	Linked bool `json:"linked,omitempty"`
}

// IsFrame reports whether the value is a frame's data or reference count. Frames share the
// key space with objects. An object that was put under such a key is not a frame.
func (i Info) IsFrame() bool { return i.Foreign && i.Key.NamesFrame() }

// Bounds of metadata.
const (
	MaxContentType = 255
	MaxUserBytes   = 8 << 10 // of all names and values together
	MaxUserName    = 64
)

// checkMetadata rejects metadata that does not fit into HTTP headers.
func checkMetadata(contentType string, user map[string]string) error {
	if len(contentType) > MaxContentType || !printable(contentType) {
		return wire.InField("content_type", wire.Errorf(wire.CodeInvalidArgument, "give at most %d printable characters", MaxContentType))
	}
	total := 0
	for name, value := range user {
		total += len(name) + len(value)
		if name == "" || len(name) > MaxUserName || strings.IndexFunc(name, notInName) >= 0 {
			return wire.InField("user", wire.Errorf(wire.CodeInvalidArgument,
				"name %q is not 1 to %d lower-case letters, digits, '-', '_' and '.'", name, MaxUserName))
		}
		if !printable(value) {
			return wire.InField("user", wire.Errorf(wire.CodeInvalidArgument, "the value of %q is not printable UTF-8", name))
		}
	}
	if total > MaxUserBytes {
		return wire.InField("user", wire.Errorf(wire.CodeInvalidArgument, "it has %d bytes: at most %d are allowed", total, MaxUserBytes))
	}
	return nil
}

func printable(s string) bool {
	return utf8.ValidString(s) && strings.IndexFunc(s, unicode.IsControl) < 0
}

func notInName(r rune) bool {
	return !(r >= 'a' && r <= 'z' || r >= '0' && r <= '9' || r == '-' || r == '_' || r == '.')
}

// Condition is a precondition of a change, checked atomically with it. The zero value
// always holds.
type Condition struct {
	// IfAbsent requires that the object does not exist.
	IfAbsent bool
	// IfPresent requires that the object exists.
	IfPresent bool
	// IfMatch, if not empty, requires that the object has one of these checksums. An object
	// that was changed and changed back matches again.
	IfMatch []Sum
}

// Always reports whether the condition always holds.
func (c Condition) Always() bool { return !c.IfAbsent && !c.IfPresent && len(c.IfMatch) == 0 }

// Check returns ErrPrecondition unless the condition holds for the current object. found
// is false if there is none.
func (c Condition) Check(found bool, sum Sum) error {
	switch {
	case c.IfAbsent && found:
		return wire.Errorf(wire.CodePrecondition, "there is an object under this key")
	case c.IfPresent && !found:
		return wire.Errorf(wire.CodePrecondition, "there is no object under this key")
	case len(c.IfMatch) > 0 && (!found || !slices.Contains(c.IfMatch, sum)):
		return wire.Errorf(wire.CodePrecondition, "the object under this key has a different checksum")
	}
	return nil
}
