package web

import (
	"net"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// peerUID asks the kernel who connected (SO_PEERCRED).
func peerUID(c *net.UnixConn) (uint32, error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, err
	}
	var cred *unix.Ucred
	var credErr error
	if err := raw.Control(func(fd uintptr) {
		cred, credErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	}); err != nil {
		return 0, err
	}
	if credErr != nil {
		return 0, credErr
	}
	return cred.Uid, nil
}

// maxPeerGroups is how many supplementary groups a caller may have, or else they count as unknown.
const maxPeerGroups = 1024

// peerGroups returns the primary and the supplementary groups of who connected, or nil.
func peerGroups(c *net.UnixConn) (groups []uint32) {
	raw, err := c.SyscallConn()
	if err != nil {
		return nil
	}

	raw.Control(func(fd uintptr) {
		cred, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
		if err != nil {
			return
		}

		// Package unix has no function for an option that is an array.
		var further [maxPeerGroups]uint32
		size := uint32(unsafe.Sizeof(further))
		_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_PEERGROUPS,
			uintptr(unsafe.Pointer(&further)), uintptr(unsafe.Pointer(&size)), 0)
		if errno == 0 {
			groups = append([]uint32{cred.Gid}, further[:uintptr(size)/unsafe.Sizeof(further[0])]...)
		}
	})
	return groups
}

// setUserTimeout bounds how long sent data may stay unacknowledged; 0 is the kernel's default.
func setUserTimeout(c *net.TCPConn, d time.Duration) {
	if raw, err := c.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) {
			unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
		})
	}
}
