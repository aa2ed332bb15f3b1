package datadir

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/feature"
)

func TestNewerFormatIsRefusedAndNothingChanges(t *testing.T) {
	path, known := t.TempDir(), feature.DataFormat(feature.Latest)
	for _, format := range []int{known, known + 1} {
		d, err := Open(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(d.KeepFormat(format), d.KeepFormat(1), d.Close(false), os.Remove(d.Join(LockFile))); err != nil {
			t.Fatal(err)
		}
	}

	_, err := Open(path)
	if !errors.Is(err, wire.ErrConflict) || !strings.Contains(err.Error(), "start the newer version") {
		t.Errorf("got %v, want a refusal with its remedy", err)
	}
	if entries, _ := os.ReadDir(path); len(entries) != 1 {
		t.Errorf("got %v, want only the note of the format", entries)
	}
}
