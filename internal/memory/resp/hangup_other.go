//go:build !linux

package resp

// peerClosed needs Linux. Only agents depend on it.
func peerClosed(uintptr) bool { return false }
