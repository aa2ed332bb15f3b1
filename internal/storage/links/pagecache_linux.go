package links

import (
	"os"

	"golang.org/x/sys/unix"
)

// dropCached lets the next read of a file reach its disk or its server.
func dropCached(f *os.File) { unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }
