//go:build !linux

package web

import (
	"errors"
	"net"
)

// peerUID is unsupported on this platform, so no caller is trusted.
func peerUID(*net.UnixConn) (uint32, error) { return 0, errors.ErrUnsupported }
