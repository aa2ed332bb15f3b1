package proctest

import (
	"errors"
	"net"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
)

// A server can listen on a reserved port, but the kernel never picks it as an ephemeral
// port.
func TestReservedPortStaysReserved(t *testing.T) {
	p := Start(t, Config{
		Name: "sleep", Dir: TempDir(t),
		Command: func(int) *exec.Cmd { return exec.Command("sleep", "100") },
		Ready:   func(int) error { return nil },
	})
	p.Kill()
	for range 2 {
		l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(p.OnPort)))
		if err != nil {
			t.Fatalf("a server cannot listen: %v", err)
		}
		l.Close()
	}
	if err := bindAny(t, p.OnPort); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("somebody who wants any port of a range of this one: %v, want EADDRINUSE", err)
	}
}

// bindAny binds to any free port of a range that has one port only.
func bindAny(t *testing.T, port int) error {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(fd)
	const ipLocalPortRange = 51 // since Linux 6.3
	err = errors.Join(
		syscall.SetsockoptInt(fd, syscall.IPPROTO_IP, ipLocalPortRange, port|port<<16),
		syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	if err != nil {
		t.Skipf("this kernel cannot be asked for one port: %v", err)
	}
	return syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}})
}
