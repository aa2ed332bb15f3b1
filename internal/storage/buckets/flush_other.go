//go:build !linux

package buckets

import "os"

// startFlush leaves everything to the final sync.
func startFlush(*os.File, int64, int64) {}
