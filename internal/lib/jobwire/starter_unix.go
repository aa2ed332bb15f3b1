//go:build unix

package jobwire

import (
	"fmt"
	"os"
	"syscall"
)

// TellStarter writes a report to the pipe of EnvStarter, if this process has it.
func TellStarter(report Report) {
	var descriptor int
	var inode uint64
	if _, err := fmt.Sscanf(os.Getenv(EnvStarter), "%d:%d", &descriptor, &inode); err != nil {
		return
	}

	var stat syscall.Stat_t
	if syscall.Fstat(descriptor, &stat) == nil && stat.Mode&syscall.S_IFMT == syscall.S_IFIFO && stat.Ino == inode {
		syscall.Write(descriptor, []byte{byte(report)}) // the starter may be gone
	}
}
