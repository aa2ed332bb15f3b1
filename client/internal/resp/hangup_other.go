//go:build !linux

package resp

// hungUp needs Linux. Only agents depend on it.
func hungUp(uintptr) bool { return false }
