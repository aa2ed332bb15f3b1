package jobs

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/objectdir"
)

// maxWarnings bounds the patterns that a job's progress names.
const maxWarnings = 10

// pattern is one of a selection, or another spelling of one.
type pattern struct {
	text      string
	isExclude bool
}

func (p pattern) matches(name string) bool {
	if p.isExclude {
		return objectdir.Patterns{p.text}.Excludes(name)
	}
	return objectdir.Patterns{p.text}.Match(name)
}

// unmatchedPatterns finds the patterns of a selection that match no object, and what their user may have meant.
type unmatchedPatterns struct {
	given []pattern
	// prefixes are what may precede a name in a whole key or path, the longest first.
	prefixes []string
	// open has the given patterns that no name has matched so far, each with those of its spellings.
	open map[pattern][]pattern
}

func newUnmatchedPatterns(id ID, d *definition, directory string) unmatchedPatterns {
	u := unmatchedPatterns{prefixes: []string{string(id.Bucket) + "/" + d.Folder, d.Folder, "./", "/"}, open: map[pattern][]pattern{}}
	if directory != "" {
		u.prefixes = slices.Insert(u.prefixes, 0, directory+"/", "./"+path.Base(directory)+"/", path.Base(directory)+"/")
	}

	for i, text := range slices.Concat(d.Include, d.Exclude) {
		p := pattern{text: text, isExclude: i >= len(d.Include)}
		if _, isRepeated := u.open[p]; !isRepeated {
			u.given, u.open[p] = append(u.given, p), u.spellings(p)
		}
	}
	return u
}

// spellings returns a pattern without the job's folder, and with its brackets taken literally.
func (u *unmatchedPatterns) spellings(p pattern) (all []pattern) {
	for _, prefix := range append([]string{""}, u.prefixes...) {
		name, hasPrefix := strings.CutPrefix(p.text, prefix)
		for _, text := range []string{name, objectdir.Literal(name)} {
			other := pattern{text: text, isExclude: p.isExclude}
			if hasPrefix && text != "" && other != p && !slices.Contains(all, other) {
				all = append(all, other)
			}
		}
	}
	return all
}

func (u *unmatchedPatterns) note(name string) {
	if len(u.open) == 0 {
		return
	}

	maps.DeleteFunc(u.open, func(p pattern, _ []pattern) bool { return p.matches(name) })
	for p, spellings := range u.open {
		u.open[p] = slices.DeleteFunc(spellings, func(other pattern) bool { return other.matches(name) })
	}
}

// warnings returns a sentence for each pattern that has no match in any bucket.
func (all surveys) warnings() (lines []string) {
	for _, p := range all[0].unmatched.given {
		hasMatch := slices.ContainsFunc(all, func(s *survey) bool {
			_, isOpen := s.unmatched.open[p]
			return !isOpen || s.mayBeHiddenByLink(p)
		})
		if hasMatch || len(lines) == maxWarnings {
			continue
		}

		option := "include"
		if p.isExclude {
			option = "exclude"
		}
		line := fmt.Sprintf("the pattern %q of %s matches nothing", p.text, option)
		if meant := all.likelySpelling(p); meant != "" {
			line += fmt.Sprintf(": write %q", meant)
		}
		lines = append(lines, line)
	}
	return lines
}

// likelySpelling returns the first spelling of an unmatched pattern that has a match, or "".
func (all surveys) likelySpelling(p pattern) string {
	for _, s := range all {
		for _, other := range s.unmatched.spellings(p) {
			if !slices.Contains(s.unmatched.open[p], other) {
				return other.text
			}
		}
	}
	return ""
}

// mayBeHiddenByLink reports whether a pattern of exclude lacks a match only because a link has come first.
func (s *survey) mayBeHiddenByLink(p pattern) bool {
	return p.isExclude && slices.ContainsFunc(s.ofLinks, func(left wire.LeftOut) bool {
		switch left.Reason {
		case wire.LeftOutHidden:
			return strings.HasPrefix(path.Base(p.text), ".")
		case wire.LeftOutSystem:
			return slices.ContainsFunc(objectdir.SystemNames(), p.matches)
		}
		return left.Unselected > 0 || slices.ContainsFunc(left.Examples, p.matches)
	})
}
