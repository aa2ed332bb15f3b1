package httpapi

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/socketfile"
)

// maxSocketPath is the longest path that fits in sockaddr_un with its terminating NUL.
const maxSocketPath = 107

// ListenUnix listens on a unix socket with mode 0666, so the directory's permissions
// control access. It replaces a stale socket. It returns ErrConflict if path is a live
// socket or another kind of file.
func ListenUnix(path string) (net.Listener, error) {
	if len(path) > maxSocketPath {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "socket path %q has %d bytes: at most %d are allowed, choose a shorter directory", path, len(path), maxSocketPath)
	}
	if err := checkStale(path); err != nil {
		return nil, err
	}
	l, err := socketfile.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("listen on unix socket: %w", err)
	}
	return l, nil
}

// checkStale accepts a path that is free, or a socket that nobody listens on.
func checkStale(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("stat unix socket: %w", err)
	}
	if info.Mode().Type() != os.ModeSocket {
		return wire.Errorf(wire.CodeConflict, "%s is not a socket: move it away or choose another path", path)
	}
	conn, err := net.Dial("unix", path)
	if err == nil {
		conn.Close()
		return wire.Errorf(wire.CodeConflict, "another agent answers on %s: stop it or choose another path", path)
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf("probe unix socket: %w", err)
	}
	return nil
}
