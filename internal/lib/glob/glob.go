// Package glob matches paths below a directory as a shell does.
package glob

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// Wildcards are the characters that make a name a pattern.
	Wildcards = "*?[{"

	anyDepth  = "**"
	maxLength = 1024
	// maxAlternatives bounds the names to which the braces of one element expand.
	maxAlternatives = 64
)

var namedClass = regexp.MustCompile(`\[:[a-z]+:\].*\]`)

// Pattern has the syntax of [path.Match], and also [!a], {a,b} within a name, and ** for any number of
// directories. The empty pattern matches all paths. Only Check takes an invalid pattern.
type Pattern string

// Quote returns the pattern that matches only this path.
func Quote(name string) Pattern {
	var quoted strings.Builder
	for i := range len(name) {
		if strings.IndexByte(Wildcards+`\:`, name[i]) >= 0 {
			quoted.WriteByte('\\')
		}
		quoted.WriteByte(name[i])
	}
	return Pattern(quoted.String())
}

// Check returns an error that says what is wrong with the pattern.
func (p Pattern) Check() error {
	if p == "" {
		return nil
	}
	if len(p) > maxLength || !utf8.ValidString(string(p)) {
		return fmt.Errorf("%.100q is not a pattern: give up to %d bytes of UTF-8", p, maxLength)
	}

	for element := range strings.SplitSeq(string(p), "/") {
		if err := checkElement(element); err != nil {
			return fmt.Errorf("%.100q is not a pattern: %w", p, err)
		}
	}
	return nil
}

func checkElement(element string) error {
	alternatives := expand(nil, element)

	switch {
	case element == "" || element == "." || element == "..":
		return errors.New(`it must name files, as in "**/*.jpg", with no "." or ".." after a wildcard`)
	case namedClass.MatchString(element):
		return errors.New("give a range such as [0-9] in place of a named class")
	case len(alternatives) > maxAlternatives:
		return fmt.Errorf("give at most %d alternatives in braces", maxAlternatives)
	}

	for _, alternative := range alternatives {
		if _, err := matchName(alternative, ""); err != nil {
			return errors.New("close each bracket, or put a backslash before it")
		}
	}
	return nil
}

// Prefix returns the text with which all matching paths begin, and whether that is the only match.
func (p Pattern) Prefix() (prefix string, isWhole bool) {
	var text strings.Builder
	for i := 0; i < len(p); i++ {
		if strings.IndexByte(Wildcards, p[i]) >= 0 {
			return text.String(), false
		}
		if p[i] == '\\' && i+1 < len(p) {
			i++
		}
		text.WriteByte(p[i])
	}
	return text.String(), p != ""
}

// In returns the path that a user types for the pattern in a directory.
func (p Pattern) In(directory string) string {
	if name, isWhole := p.Prefix(); isWhole {
		return path.Join(directory, name)
	}
	if p == "" {
		return directory
	}
	return path.Join(directory, string(p))
}

// Match reports whether the pattern selects the file with this path.
func (p Pattern) Match(name string) bool {
	if p == "" {
		return true
	}

	reached := p.follow(name)
	return reached[len(reached)-1]
}

// MayMatchBelow reports whether the pattern may select a file in a directory, whose path has no slash at its end.
func (p Pattern) MayMatchBelow(directory string) bool {
	if p == "" {
		return true
	}

	reached := p.follow(directory)
	return slices.Contains(reached[:len(reached)-1], true)
}

// follow reports for each element of the pattern, and for its end, whether a path can lead there. It tries all ways
// at once, so several ** need no backtracking.
func (p Pattern) follow(name string) []bool {
	elements := strings.Split(string(p), "/")
	reached, next := make([]bool, len(elements)+1), make([]bool, len(elements)+1)
	reached[0] = true

	for base := range strings.SplitSeq(name, "/") {
		clear(next)
		for i, element := range elements {
			switch {
			case !reached[i]:
			case element == anyDepth:
				reached[i+1], next[i], next[i+1] = true, true, true
			case matchElement(element, base):
				next[i+1] = true
			}
		}
		reached, next = next, reached
	}
	return reached
}

func matchElement(element, name string) bool {
	return slices.ContainsFunc(expand(nil, element), func(alternative string) bool {
		matches, _ := matchName(alternative, name)
		return matches
	})
}

func matchName(pattern, name string) (bool, error) {
	text := []byte(pattern)
	for i := 0; i+1 < len(text); i++ {
		if text[i] == '\\' {
			i++
		} else if text[i] == '[' && text[i+1] == '!' {
			text[i+1] = '^'
		}
	}
	return path.Match(string(text), name)
}

// expand appends the alternatives of an element, and stops soon after maxAlternatives. Braces without a comma stand
// for themselves.
func expand(all []string, element string) []string {
	var cuts []int // an opening brace, and the commas after it

	for i := 0; i < len(element) && len(all) <= maxAlternatives; i++ {
		switch c := element[i]; {
		case c == '\\':
			i++
		case c == '{':
			cuts = []int{i}
		case c == ',' && cuts != nil:
			cuts = append(cuts, i)
		case c == '}' && len(cuts) < 2:
			cuts = nil
		case c == '}':
			cuts = append(cuts, i)
			for n, end := range cuts[1:] {
				all = expand(all, element[:cuts[0]]+element[cuts[n]+1:end]+element[i+1:])
			}
			return all
		}
	}
	return append(all, element)
}
