package objectdir

import (
	"fmt"
	"path"
	"strings"
)

// Patterns selects files with the syntax of [path.Match]. A pattern with a slash is compared with
// the path below the argument, and any other with the last element. No patterns select all files.
type Patterns []string

// Check returns an error that names the first invalid pattern.
func (p Patterns) Check() error {
	for _, pattern := range p {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" {
			return fmt.Errorf("%q is not a pattern: give one such as '*.txt'", pattern)
		}
		if strings.Contains(pattern, "**") { // it would silently match one level only
			return fmt.Errorf("%q has **, which is not supported: a pattern without a slash, such as '*.txt', matches at any depth", pattern)
		}
	}
	return nil
}

// Literal returns a pattern whose brackets and backslashes stand for themselves.
func Literal(pattern string) string {
	return strings.ReplaceAll(strings.ReplaceAll(pattern, `\`, `\\`), "[", "[[]")
}

// Match reports whether a path is selected.
func (p Patterns) Match(name string) bool {
	for _, pattern := range p {
		subject := name
		if !strings.Contains(pattern, "/") {
			subject = path.Base(name)
		}
		if matches, _ := path.Match(pattern, subject); matches {
			return true
		}
	}
	return len(p) == 0
}

// Excludes reports whether a pattern matches a path, or a folder in which that lies. No patterns exclude nothing.
func (p Patterns) Excludes(name string) bool {
	for ; len(p) > 0 && name != ""; name = name[:max(strings.LastIndexByte(name, '/'), 0)] {
		if p.ExcludesEntry(name) {
			return true
		}
	}
	return false
}

// ExcludesEntry is like Excludes, for a file or a folder whose parents are known not to match.
// A pattern may end with a slash. One that begins with a slash matches only at the top.
func (p Patterns) ExcludesEntry(name string) bool {
	for _, pattern := range p {
		pattern, subject := strings.TrimSuffix(pattern, "/"), path.Base(name)
		if strings.Contains(pattern, "/") {
			pattern, subject = strings.TrimPrefix(pattern, "/"), name
		}

		if matches, _ := path.Match(pattern, subject); matches {
			return true
		}
	}
	return false
}
