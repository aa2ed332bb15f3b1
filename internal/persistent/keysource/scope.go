package keysource

import (
	"path"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/glob"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/dirbucket"
)

// Scope says which keys a caller may use. The zero value allows all.
type Scope struct {
	Narrow bool `json:"narrow,omitempty"`
	// Sources has the patterns of a narrow token.
	Sources []string `json:"sources,omitempty"`
	// Files is the caller's own limit, for a job on a directory. It applies to the keys of inputs and whole results.
	Files glob.Pattern `json:"files,omitempty"`
}

// Allows reports whether the caller may use an object.
func (s Scope) Allows(key objects.Key) bool {
	if s.Files != "" {
		name, isFile := strings.CutPrefix(jobwire.FirstKey(string(key)), dirbucket.Folder)
		if isFile && !s.Files.Match(name) {
			return false
		}
	}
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
	var limits []string
	if s.Narrow {
		limits = append(limits, "sources="+strings.Join(s.Sources, ","))
	}
	if s.Files != "" {
		limits = append(limits, "files="+string(s.Files))
	}
	return strings.Join(limits, " ")
}
