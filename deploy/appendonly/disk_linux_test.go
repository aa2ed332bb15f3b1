package appendonly

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestRepairWaitsForRoomForItsCopy(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=1m"); err != nil {
		t.Skipf("a small disk needs root: %v", err)
	}
	defer unix.Unmount(dir, 0)

	if err := os.CopyFS(dir, os.DirFS(write(t, baseAndLog, strings.Repeat("\x00", 600<<10)))); err != nil {
		t.Fatal(err)
	}

	_, err := Repair(dir)
	copies, _ := filepath.Glob(filepath.Join(dir, CopyPrefix+"*"))
	if err == nil || !strings.Contains(err.Error(), "free 1 MiB") || len(copies) > 0 || !Inspect(dir).Torn {
		t.Fatalf("got %v and the copies %v, want a request for room and no change", err, copies)
	}

	if err := unix.Mount("tmpfs", dir, "tmpfs", unix.MS_REMOUNT, "size=2m"); err != nil {
		t.Fatal(err)
	}
	if _, err := Repair(dir); err != nil || Inspect(dir).Torn {
		t.Errorf("got %v with enough room, want a repair", err)
	}
}
