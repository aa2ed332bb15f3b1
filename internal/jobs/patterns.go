package jobs

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/glob"
	"github.com/framedb/framedb/internal/lib/objectdir"
)

// maxPatterns bounds each list of patterns.
const maxPatterns = 100

// checkSelection returns an ErrInvalidArgument that names the field.
func checkSelection(s wire.JobSelection) error {
	if err := s.Kind.Validate(); err != nil {
		return wire.InField("kind", err)
	}
	if err := glob.Pattern(s.Files).Check(); err != nil {
		return wire.InField("files", wire.Errorf(wire.CodeInvalidArgument, "%v", err))
	}
	if err := checkPatterns(s.Include); err != nil {
		return wire.InField("include", err)
	}
	if err := checkPatterns(s.Exclude); err != nil {
		return wire.InField("exclude", err)
	}
	if _, err := path.Match(s.Cameras, ""); err != nil || len(s.Cameras) > objects.MaxKey {
		return wire.InField("cameras", wire.Errorf(wire.CodeInvalidArgument, "%.100q is not a pattern: give one such as gate-*", s.Cameras))
	}
	return nil
}

func checkPatterns(patterns objectdir.Patterns) error {
	isTooLong := func(pattern string) bool { return len(pattern) > objects.MaxKey }
	if len(patterns) > maxPatterns || slices.ContainsFunc(patterns, isTooLong) {
		return wire.Errorf(wire.CodeInvalidArgument, "give at most %d patterns of up to %d bytes", maxPatterns, objects.MaxKey)
	}

	if err := patterns.Check(); err != nil {
		return wire.Errorf(wire.CodeInvalidArgument, "%v", err)
	}
	return nil
}

// selectionKey returns the same text for selections with the same fields.
func selectionKey(s wire.JobSelection) string {
	text, _ := json.Marshal(s) // it has nothing that JSON cannot hold
	return string(text)
}

// isSelected reports whether a selection has the object with this name below the job's folder.
func isSelected(s wire.JobSelection, name string) bool { return objectdir.Selects(s, name) }

func isAny(wire.JobSelection, string) bool { return true }

func isExcluded(s wire.JobSelection, name string) bool {
	return objectdir.Patterns(s.Exclude).Excludes(name)
}

// isOtherCase reports whether an object that is not selected would be, if include ignored letter case.
func isOtherCase(s wire.JobSelection, name string) bool {
	lowerName := strings.ToLower(name)
	matches := func(pattern string) bool { return objectdir.Patterns{strings.ToLower(pattern)}.Match(lowerName) }

	return slices.ContainsFunc(s.Include, matches) && objectdir.HasKind(name, s.Kind) && !isExcluded(s, name)
}

// describeSelection returns the words that follow "no object", or "" if all objects are selected.
func describeSelection(s wire.JobSelection) string {
	var parts []string
	if s.Files != "" {
		parts = append(parts, fmt.Sprintf("matches %q", glob.Pattern(s.Files).In("")))
	}
	if s.Kind != "" {
		parts = append(parts, "is of the kind "+string(s.Kind))
	}
	if len(s.Include) > 0 {
		parts = append(parts, fmt.Sprintf("matches %q", s.Include))
	}
	if len(s.Exclude) > 0 {
		parts = append(parts, fmt.Sprintf("is outside the excluded %q", s.Exclude))
	}
	return strings.Join(parts, " and ")
}
