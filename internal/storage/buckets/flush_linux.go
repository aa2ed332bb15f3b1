package buckets

import (
	"os"

	"golang.org/x/sys/unix"
)

// startFlush asks the kernel to write a range to the disk, and does not wait. It ignores errors,
// because the final sync reports them.
func startFlush(f *os.File, offset, n int64) {
	unix.SyncFileRange(int(f.Fd()), offset, n, unix.SYNC_FILE_RANGE_WRITE)
}
