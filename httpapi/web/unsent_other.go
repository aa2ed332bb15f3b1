//go:build !linux

package web

import "syscall"

// unsentBytes cannot tell how many bytes wait in a socket on this platform.
func unsentBytes(syscall.Conn) int { return 0 }
