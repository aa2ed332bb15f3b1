//go:build !linux

package buckets

import (
	"io"
	"os"
)

// readDirectly reads through the page cache.
func readDirectly(f *os.File) io.ReadCloser { return f }
