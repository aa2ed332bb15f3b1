package ingest

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/framedb/framedb/actors/ingest/watch"
)

// stuckAfter is how long a file may keep failing before the status reports it.
const stuckAfter = 5 * time.Minute

// fileFailure is a file or a folder that cannot be read, moved or deleted.
type fileFailure struct {
	since, last time.Time
	cause       error
}

func (d *dirFetcher) noteFailure(name string, cause error) {
	f, isKnown := d.failures[name]
	if !isKnown {
		f.since = d.now()
	}

	f.last, f.cause = d.now(), cause
	d.failures[name] = f
}

// stuckFile returns an error that names the first file which has been failing for stuckAfter, or nil.
func (d *dirFetcher) stuckFile(skipped []watch.Skipped) error {
	for _, s := range skipped {
		if s.Reason == watch.UnreadableFolder {
			d.noteFailure(s.First, errors.New(s.Reason))
		}
	}

	// A failing file is retried every few seconds, so an old failure has ended.
	maps.DeleteFunc(d.failures, func(_ string, f fileFailure) bool { return d.now().Sub(f.last) > time.Minute })

	for _, name := range slices.Sorted(maps.Keys(d.failures)) {
		f := d.failures[name]
		if d.now().Sub(f.since) < stuckAfter {
			continue
		}
		if _, err := os.Lstat(d.dir.Path(name)); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("files such as %q cannot be read, moved or deleted in %s: %w", name, d.Input.Path, f.cause)
		}
	}
	return nil
}
