package ingest

import (
	"testing"
)

// TestDirInputIgnoresAgentFiles: they would be moved away, or replaced by what
// is moved there.
func TestDirInputIgnoresAgentFiles(t *testing.T) {
	t.Parallel()
	own, other := t.TempDir(), t.TempDir()
	service := &Service{cfg: Config{Keeps: func(dir string) bool { return dir == own }}}
	for _, in := range []Input{{Path: own}, {Path: other, After: AfterMove, Done: own}} {
		d := newDirFetcher(&Fetcher{Service: service, Input: in}, nil)
		if _, err := d.fetch(t.Context()); err == nil {
			t.Errorf("frames are fetched from %q to %q", in.Path, in.Done)
		}
	}
}
