package ingest

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// TestSpooledPartitionsInOddDirectory: frames that an agent acknowledged and kept on
// disk are found again, though the path reads like a pattern.
func TestSpooledPartitionsInOddDirectory(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), `frames[1]\n?`)
	want := partitionKey{source: "camera-1", target: "cluster:alpha"}
	if err := os.MkdirAll(spoolOf(dir, want), 0o700); err != nil {
		t.Fatal(err)
	}
	if got, err := spooledPartitions(dir); err != nil || !slices.Equal(got, []partitionKey{want}) {
		t.Errorf("%v, %v", got, err)
	}
}
