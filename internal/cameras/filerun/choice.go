package filerun

import (
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/objectdir"
)

// choice selects among the names of a listing, and remembers what it has left out. Only the listing uses it.
type choice struct {
	kind        wire.FileKind
	include     Patterns
	hidesSystem bool

	leftOut objectdir.LeftOut
	// unmatched has the patterns that no name has matched so far. literal has those that are the name of a file.
	unmatched, literal []string
}

func newChoice(o *Options) choice {
	return choice{kind: o.Kind, include: o.Include, hidesSystem: !o.NoDefaultExcludes, unmatched: slices.Clone(o.Include)}
}

// isNarrow reports whether an option selects among the files.
func (c *choice) isNarrow() bool { return c.kind != "" || len(c.include) > 0 }

func (c *choice) selects(name string) bool {
	return objectdir.HasKind(name, c.kind) && c.include.Match(name)
}

// takes is like selects, and counts the name. It gets each file once.
func (c *choice) takes(name string) bool {
	c.unmatched = slices.DeleteFunc(c.unmatched, func(pattern string) bool { return Patterns{pattern}.Match(name) })
	if c.selects(name) {
		return true
	}

	for _, pattern := range c.unmatched {
		if (Patterns{objectdir.Literal(pattern)}).Match(name) && !slices.Contains(c.literal, pattern) {
			c.literal = append(c.literal, pattern)
		}
	}
	c.leftOut.AddFile(name)
	return false
}

// hides reports whether a path has an element that a NAS, Windows or macOS has made.
func (c *choice) hides(name string) bool { return c.hidesSystem && objectdir.HasSystemName(name) }

// skips is like hides, and counts the name.
func (c *choice) skips(name string) bool {
	isHidden := c.hides(name)
	if isHidden {
		c.leftOut.AddReason(wire.LeftOutSystem, 1)
	}
	return isHidden
}

// advice returns how to write a pattern that is the name of a file, or "".
func (c *choice) advice(pattern string) string {
	if !slices.Contains(c.literal, pattern) {
		return ""
	}
	return fmt.Sprintf(": write %q", objectdir.Literal(pattern))
}

// errNoFile is the error for a narrow choice that has taken nothing.
func (c *choice) errNoFile() error {
	switch {
	case len(c.include) == 0:
		return usagef("--kind: no file is of the kind %s", c.kind)
	case c.kind != "":
		return usagef("--include: no file of the kind %s matches %q%s", c.kind, []string(c.include), c.advice(c.include[0]))
	}
	return usagef("--include: no file matches %q%s", []string(c.include), c.advice(c.include[0]))
}

// report tells of the patterns without a match, and of what is left out.
func (c *choice) report(note func(format string, args ...any)) {
	for _, pattern := range c.unmatched {
		note("the pattern %q of --include matches nothing%s", pattern, c.advice(pattern))
	}
	if text := c.leftOut.String(); text != "" {
		note("left out: %s", text)
	}
}
