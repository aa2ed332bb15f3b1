package folders_test

import (
	"os"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestPartLeavesPageCacheOnceRead(t *testing.T) {
	t.Parallel()
	b := buckettest.New(t, mysqltest.Start(t))

	var disk unix.Statfs_t
	noError(t, unix.Statfs(b.Dir.Path(), &disk))
	if disk.Type == unix.TMPFS_MAGIC {
		t.Skip("the files of tmpfs are always in memory")
	}

	noError(t, buckettest.PutNoise(t.Context(), b.Store.Hidden(), "part", buckettest.BodySize))
	buckettest.WantNoise(t, b.Store.Hidden(), "part", buckettest.BodySize)
	if got := cachedPages(t, buckettest.Bodies(t, b.Dir.Path())[0]); got != 0 {
		t.Errorf("got %d pages in the cache, want none", got)
	}

	// A completion that is repeated reads the part again.
	buckettest.WantNoise(t, b.Store.Hidden(), "part", buckettest.BodySize)
}

func cachedPages(t *testing.T, path string) (count int) {
	file, err := os.Open(path)
	noError(t, err)
	defer file.Close()

	mapped, err := unix.Mmap(int(file.Fd()), 0, buckettest.BodySize, unix.PROT_READ, unix.MAP_SHARED)
	noError(t, err)
	defer unix.Munmap(mapped)

	pages := make([]byte, buckettest.BodySize/os.Getpagesize()+1)
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), buckettest.BodySize, uintptr(unsafe.Pointer(&pages[0])))
	if errno != 0 {
		t.Fatal(errno)
	}

	for _, state := range pages {
		count += int(state & 1)
	}
	return count
}
