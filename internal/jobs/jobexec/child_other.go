//go:build !linux

package jobexec

import "syscall"

// childAttributes gives a child its own process group. If this process is killed, the child ends at its next write.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
