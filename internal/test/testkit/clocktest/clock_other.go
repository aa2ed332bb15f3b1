//go:build !linux || !amd64

package clocktest

// Follow does nothing on this system.
func Follow() error { return nil }
