//go:build !unix

package resp

// peek cannot look into a socket on this system without blocking. A connection that the
// server has closed is noticed by the next command.
func peek(uintptr, []byte) socketState { return socketIdle }
