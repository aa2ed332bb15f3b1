package jobs

import (
	"testing"

	"github.com/framedb/framedb/internal/lib/jobwire"
)

func TestSplitSavesCutsNoLine(t *testing.T) {
	data := make([]byte, jobwire.MaxSave)
	data[10], data[len(data)-5] = '\n', '\n'

	if got, _, _ := splitSaves(data[:100], false); got != 0 {
		t.Errorf("got a piece of %d bytes before a save is full, want none", got)
	}
	if got, _, _ := splitSaves(data, false); got != len(data)-4 {
		t.Errorf("got a piece of %d bytes, want %d", got, len(data)-4)
	}
}
