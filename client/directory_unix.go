//go:build unix

package client

import (
	"fmt"
	"io/fs"
	"syscall"
)

// fileID returns wire.LinkDirectory.FileID.
func fileID(info fs.FileInfo) string {
	stat := info.Sys().(*syscall.Stat_t)
	return fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)
}
