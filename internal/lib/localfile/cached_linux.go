package localfile

import (
	"os"

	"golang.org/x/sys/unix"
)

// ReadCached reads those bytes from offset on that the page cache has. The offset -1 reads at the file's position,
// and advances it. ReadCached returns 0 if it would have to wait, and after any error, which an ordinary read then meets.
func ReadCached(file *os.File, p []byte, offset int64) int {
	n, _ := unix.Preadv2(int(file.Fd()), [][]byte{p}, offset, unix.RWF_NOWAIT)
	return max(n, 0)
}
