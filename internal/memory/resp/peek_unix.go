//go:build unix

package resp

import "syscall"

// peek reports the state of a socket without reading from it. buffer has one byte.
func peek(fd uintptr, buffer []byte) socketState {
	n, _, err := syscall.Recvfrom(int(fd), buffer, syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
	switch {
	case err == syscall.EAGAIN || err == syscall.EINTR:
		return socketIdle
	case err == nil && n > 0:
		return socketReadable
	}
	return socketClosed
}
