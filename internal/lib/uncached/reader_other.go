//go:build !linux

package uncached

import (
	"io"
	"os"
)

// NewReader reads through the page cache.
func NewReader(f *os.File) io.ReadCloser { return f }

// Drop does nothing, so a read may come from the page cache.
func Drop(*os.File) {}
