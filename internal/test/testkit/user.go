package testkit

import (
	"context"
	"net"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// Nobody is the user whose connections OtherUserDialer makes.
const Nobody = 65534

// OtherUserDialer returns a function that connects as Nobody to a unix socket or an IP address. It needs root,
// and otherwise skips the test with that reason.
func OtherUserDialer(t testing.TB) func(ctx context.Context, network, addr string) (net.Conn, error) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root can change the user")
	}

	return func(ctx context.Context, network, addr string) (conn net.Conn, err error) {
		done := make(chan struct{})
		go func() {
			defer close(done)

			// The raw call changes only this thread, which ends with the goroutine because it stays locked.
			runtime.LockOSThread()
			const unchanged = ^uintptr(0)
			if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, unchanged, Nobody, unchanged); errno != 0 {
				err = errno
				return
			}
			conn, err = new(net.Dialer).DialContext(ctx, network, addr)
			unix.RawSyscall(unix.SYS_SETRESUID, unchanged, 0, unchanged) // the main thread never ends
		}()

		<-done
		return conn, err
	}
}
