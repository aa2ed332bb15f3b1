// Package pattern finds patterns of sources that can never match. The check is not part of
// package wire, whose validation also runs in Raft's state machine and must not change.
package pattern

import (
	"path"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Check returns an ErrInvalidArgument in the field "sources" if no source name can match one of
// the patterns. Their syntax must be valid.
func Check(patterns []string) error {
	for _, p := range patterns {
		if !example(p).Matches(p) || example(p).Validate() != nil {
			return wire.InField("sources", wire.Errorf(wire.CodeInvalidArgument,
				"no source can match %q: a name has only letters, digits and - _ . : @, starts with a letter or digit, and has no \"__\"; give each pattern as an item of its own", p))
		}
	}
	return nil
}

// characters are those of a source's name, with the ones that are allowed anywhere first.
const characters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-.:@_"

// example returns a valid name that matches the pattern, if there is any.
func example(pattern string) wire.SourceID {
	var name []byte
	for pattern != "" {
		n := 1
		if pattern[0] == '[' {
			n = max(strings.IndexByte(pattern, ']')+1, 1)
		}
		i := strings.IndexFunc(characters, func(c rune) bool {
			matches, _ := path.Match(pattern[:n], string(c))
			return matches
		})
		if i < 0 {
			return ""
		}
		name, pattern = append(name, characters[i]), pattern[n:]
	}
	return wire.SourceID(name)
}
