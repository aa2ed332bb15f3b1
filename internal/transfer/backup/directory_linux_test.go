package backup

import (
	"fmt"
	"sync"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestDirectoryKeepsItsReserveAgainstSimultaneousPieces(t *testing.T) {
	const diskSize = 20 << 20
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", diskSize)); err != nil {
		t.Skipf("a small disk needs root: %v", err)
	}
	t.Cleanup(func() { syscall.Unmount(dir, syscall.MNT_DETACH) })
	if err := InitDirectory(dir); err != nil {
		t.Fatal(err)
	}

	// The disk holds two such pieces, but only one beside the reserve.
	data := make([]byte, diskSize/2-100<<10)
	d := directory{dir}
	newKey := func() string { return "corpus/data/" + piece{content: contentOf(data), Run: newRun()}.key() }
	keys := []string{newKey(), newKey()}

	for range 5 {
		var puts sync.WaitGroup
		for _, key := range keys {
			puts.Go(func() {
				if _, err := d.put(t.Context(), key, data, false); err != nil && wire.CodeOf(err) != wire.CodeDiskFull {
					t.Errorf("got %v, want no error or a full disk", err)
				}
			})
		}
		puts.Wait()

		var disk syscall.Statfs_t
		err := syscall.Statfs(dir, &disk)
		if free := disk.Bavail * uint64(disk.Bsize); err != nil || free < diskSize/reserveShare {
			t.Fatalf("got %d free bytes and %v, want a twentieth of the disk", free, err)
		}

		for _, key := range keys {
			if err := d.Delete(t.Context(), key); err != nil {
				t.Fatal(err)
			}
		}
	}
}
