//go:build !linux

package resp

import "syscall"

func splice(syscall.RawConn, []byte) int { return 0 }
