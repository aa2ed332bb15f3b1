package resp

import "golang.org/x/sys/unix"

// peerClosed reports whether the peer has closed a socket that still has unread data, such as
// the alert with which a TLS server says goodbye.
func peerClosed(fd uintptr) bool {
	polled := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
	for {
		if _, err := unix.Poll(polled, 0); err != unix.EINTR {
			return err != nil || polled[0].Revents != 0
		}
	}
}
