//go:build !linux

package web

import (
	"errors"
	"net"
	"time"
)

// peerUID is unsupported on this platform, so no caller is trusted.
func peerUID(*net.UnixConn) (uint32, error) { return 0, errors.ErrUnsupported }

// setUserTimeout is unsupported on this platform.
func setUserTimeout(*net.TCPConn, time.Duration) {}

func peerGroups(*net.UnixConn) []uint32 { return nil }
