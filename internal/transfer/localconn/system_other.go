//go:build !linux

package localconn

import "net"

// IsSupported is true on the systems that have local connections. Others use HTTP.
const IsSupported = false

func isTooManyReferences(error) bool { return false }
func isReset(error) bool             { return false }
func unreadByPeer(*net.UnixConn) int { return 0 }
func hasHungUp(*net.UnixConn) bool   { return false }
