//go:build unix

package sharedmem

import (
	"time"

	"golang.org/x/sys/unix"
)

// Now reads CLOCK_MONOTONIC, which the processes of a machine share.
func Now() time.Duration {
	var now unix.Timespec
	unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // fails for a wrong argument only
	return time.Duration(now.Nano())
}

// controlSpace returns the length of a control message with n descriptors.
func controlSpace(n int) int { return unix.CmsgSpace(n * 4) }

// rights returns the control message that passes a descriptor.
func rights(fd int) []byte { return unix.UnixRights(fd) }

// parseRights returns the descriptors in control messages.
func parseRights(control []byte) (fds []int, err error) {
	messages, err := unix.ParseSocketControlMessage(control)
	if err != nil {
		return nil, err
	}
	for _, m := range messages {
		parsed, err := unix.ParseUnixRights(&m)
		if err != nil {
			return nil, err
		}
		fds = append(fds, parsed...)
	}
	return fds, nil
}

func fileSize(fd int) (int64, error) {
	var info unix.Stat_t
	err := unix.Fstat(fd, &info)
	return info.Size, err
}

func closeFile(fd int) { unix.Close(fd) }
