package folders

import (
	"os"

	"golang.org/x/sys/unix"
)

// startFlush asks the kernel to write a range to the disk, and does not wait. n is 0 for the rest of
// the file. It ignores errors, because the final sync reports them.
func startFlush(f *os.File, offset, n int64) {
	unix.SyncFileRange(int(f.Fd()), offset, n, unix.SYNC_FILE_RANGE_WRITE)
}

// allocate reserves a range at once, which costs less than a reservation for each block that is written.
// It ignores errors, because the writes meet those that matter.
func allocate(f *os.File, offset, n int64) {
	unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, offset, n)
}

// syncDisk syncs the file system of a folder. That is much faster than a sync of each of many files.
func syncDisk(path string) error {
	folder, err := os.Open(path)
	if err != nil {
		return err
	}
	defer folder.Close()

	return unix.Syncfs(int(folder.Fd()))
}
