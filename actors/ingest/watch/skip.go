package watch

import (
	"cmp"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/ingest"
)

// skips returns why a file is ignored, or "".
func (c *Config) skips(e fs.DirEntry) string {
	name := strings.ToLower(e.Name())
	switch {
	case strings.HasPrefix(name, "."):
		return "its name begins with a dot"
	case !e.Type().IsRegular():
		return "it is not a regular file"
	case ingest.IsPartial(name):
		return "it has the name of a file that is being written"
	}
	if ok, _ := filepath.Match(strings.ToLower(c.Pattern), name); c.Pattern != "" && !ok {
		return "it does not match " + c.Pattern
	}
	return ""
}

// Skipped counts the files that are skipped for one reason.
type Skipped struct {
	Reason string
	Files  int
	First  string // the first of their names in sort order
}

// UnreadableFolder is the Reason for a folder whose files cannot be listed.
const UnreadableFolder = "it is a folder that cannot be read"

// beingWritten is the default reason for a postponed file.
const beingWritten = "somebody is writing it, or it changed too recently"

// Skipped returns the ignored and postponed files, grouped by reason.
func (d *Dir) Skipped() []Skipped {
	reasons := map[string]*Skipped{}
	add := func(name, reason string) {
		s := reasons[reason]
		if s == nil {
			s = &Skipped{Reason: reason, First: name}
			reasons[reason] = s
		}
		s.Files++
		s.First = min(s.First, name)
	}
	for name, reason := range d.skipped {
		add(name, reason)
	}
	now := d.cfg.Now()
	for name, f := range d.waiting {
		// Each new file waits then, so a busy directory would always have skipped files.
		isOnTime := d.cfg.AwaitQuiet && f.reason == "" && now.Sub(f.found) < 2*Quiet
		if !isOnTime {
			add(name, cmp.Or(f.reason, beingWritten))
		}
	}
	all := make([]Skipped, 0, len(reasons))
	for _, s := range reasons {
		all = append(all, *s)
	}
	slices.SortFunc(all, func(a, b Skipped) int { return strings.Compare(a.Reason, b.Reason) })
	return all
}
