package folders

import (
	"math"
	"os"
	"testing"
)

func TestSpoolHasRoomOnADiskWithoutASize(t *testing.T) {
	t.Parallel()

	// Like ramfs and many FUSE mounts, /proc reports no blocks.
	for path, want := range map[string]bool{"/proc/version": true, t.TempDir(): false} {
		file, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()

		if got := (&Spool{File: file}).HasRoom(math.MaxInt64 / 4); got != want {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}
