//go:build !linux

package deadpeer

import (
	"net"
	"time"
)

// IsSilent is unsupported on this platform.
func IsSilent(*net.TCPConn, time.Duration) bool { return false }
