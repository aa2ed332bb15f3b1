package keysource

import (
	"path"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
)

// Scope says which keys a caller may use. The zero value allows all.
type Scope struct {
	Narrow bool `json:"narrow,omitempty"`
	// Sources has the patterns of a narrow token.
	Sources []string `json:"sources,omitempty"`
}

// Allows reports whether the caller may use an object.
func (s Scope) Allows(key objects.Key) bool {
	if !s.Narrow {
		return true
	}

	source, found := Of(key)
	return !found || slices.ContainsFunc(s.Sources, func(pattern string) bool {
		matches, _ := path.Match(pattern, source)
		return matches
	})
}

func (s Scope) String() string {
	if !s.Narrow {
		return ""
	}
	return "sources=" + strings.Join(s.Sources, ",")
}
