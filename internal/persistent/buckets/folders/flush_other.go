//go:build !linux

package folders

import (
	"os"

	"golang.org/x/sys/unix"
)

// startFlush leaves everything to the final sync.
func startFlush(*os.File, int64, int64) {}

// allocate leaves that to the writes.
func allocate(*os.File, int64, int64) {}

// syncDisk syncs all file systems.
func syncDisk(string) error {
	unix.Sync()
	return nil
}
