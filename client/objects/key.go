package objects

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/framedb/framedb/client/wire"
)

// Key identifies an object within an instance. It is never cleaned or unescaped: "%2e" is
// three characters. See Validate for the rules.
type Key string

// MaxKey is the maximum length of a key in bytes. It fits data_table's VARCHAR(255). All
// backends share the limit, so any object can be copied to any of them.
const MaxKey = 255

// Validate returns an ErrInvalidArgument with Field "key" when the key breaks
// a rule:
//
//   - 1 to MaxKey bytes of valid UTF-8
//   - no control characters, NUL among them: they sort differently under
//     MySQL's collations and cannot be shown
//   - no space at the end: MySQL's collations treat "a" and "a " as equal
//   - no part "." or "..": such a key would climb out of the directory or the
//     URL that it is made part of
func (k Key) Validate() error {
	refuse := func(format string, args ...any) error {
		return wire.InField("key", wire.Errorf(wire.CodeInvalidArgument, format, args...))
	}
	s := string(k)
	switch {
	case s == "":
		return refuse("give a key of 1 to %d bytes", MaxKey)
	case len(s) > MaxKey:
		return refuse("it has %d bytes: at most %d are allowed", len(s), MaxKey)
	case !utf8.ValidString(s):
		return refuse("it is not valid UTF-8")
	case strings.IndexFunc(s, unicode.IsControl) >= 0:
		return refuse("%q has a control character", s)
	case strings.HasSuffix(s, " "):
		return refuse("%q ends with a space", s)
	}
	for part := range strings.SplitSeq(s, "/") {
		if part == "." || part == ".." {
			return refuse("%q has the path segment %q, which is not allowed", s, part)
		}
	}
	return nil
}

// NamesFrame reports whether k has the form of a frame's data key or count key.
func (k Key) NamesFrame() bool {
	_, _, data := wire.ParseDataKey(string(k))
	_, count := wire.ParseCountKey(string(k))
	return data || count
}
