//go:build !linux

package process

import (
	"os"
	"syscall"
)

// New fails on systems other than Linux. These stubs let the rest of the program build.

func processAttr(bool) *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }

func startProcess(program string, argv []string, attr *os.ProcAttr) (*os.Process, error) {
	return os.StartProcess(program, argv, attr)
}

// MachineMemory returns 0, which means unknown.
func MachineMemory() int64 { return 0 }
