//go:build !linux

package localfile

import "os"

// ReadCached leaves all bytes to an ordinary read.
func ReadCached(*os.File, []byte, int64) int { return 0 }
