//go:build !linux

package web

import "syscall"

// unsent cannot tell how many bytes wait in a socket on this platform.
func unsent(syscall.Conn) int { return 0 }
