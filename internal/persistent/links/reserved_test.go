package links

import (
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/glob"
	"github.com/framedb/framedb/internal/lib/hang"
)

// reasons is a visitor that keeps why each name is left out.
type reasons map[string]wire.LeftOutReason

func (r reasons) files() glob.Pattern                          { return "" }
func (r reasons) visit(file) error                             { return nil }
func (r reasons) leaveOut(name string, why wire.LeftOutReason) { r[name] = why }
func (r reasons) keep(string)                                  {}

func TestWalkCountsAReservedFolder(t *testing.T) {
	path := t.TempDir()
	if err := os.Mkdir(filepath.Join(path, "backups"), 0o700); err != nil {
		t.Fatal(err)
	}

	d, err := openRoot(path)
	if err != nil {
		t.Fatal(err)
	}
	defer d.close()
	d.reservedName, d.watch = "backups", hang.NewWatch(time.Hour, func() {})

	got, want := reasons{}, reasons{"backups": wire.LeftOutExcluded}
	if err := d.walk(t.Context(), "", got); err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
}
