//go:build !linux

package buckets

import (
	"io"
	"os"
)

// readDirectly reads through the page cache.
func readDirectly(f *os.File) io.ReadCloser { return f }

// readCached leaves all bytes to an ordinary read.
func readCached(io.Reader, []byte) int { return 0 }
