package forward

import (
	"errors"
	"io"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// relay moves bytes until src ends. Between TCP connections io.CopyN uses
// splice(2), so they stay in the kernel.
//
// Only bytes that have arrived are copied. A single io.Copy would hold a pipe of
// 1 MiB while it waits; 32 idle clients would use up fs.pipe-user-pages-soft, and
// all further pipes of the user would shrink to two pages.
func relay(dst, src *net.TCPConn) error {
	raw, err := src.SyscallConn()
	if err != nil {
		return err
	}
	for {
		n, err := awaitBytes(raw)
		if err != nil || n == 0 {
			return err
		}
		if _, err := io.CopyN(dst, src, int64(n)); err != nil {
			return err
		}
	}
}

// awaitBytes waits for data and returns how many bytes can be read; 0 at the end
// of the stream.
func awaitBytes(conn syscall.RawConn) (n int, err error) {
	closed := conn.Read(func(fd uintptr) bool {
		var first [1]byte
		if n, _, err = unix.Recvfrom(int(fd), first[:], unix.MSG_PEEK); n > 0 {
			n, err = unix.IoctlGetInt(int(fd), unix.SIOCINQ)
		}
		return !errors.Is(err, unix.EAGAIN)
	})
	return n, errors.Join(closed, err)
}
