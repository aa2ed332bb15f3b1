//go:build !unix

package localfile

import (
	"errors"
	"net"
	"os"
)

// WriteWithFile fails, because this system passes no descriptors.
func WriteWithFile(*net.UnixConn, []byte, *os.File) error { return errors.ErrUnsupported }

// ReadWithFile reads into p.
func ReadWithFile(conn *net.UnixConn, p []byte) (int, *os.File, error) {
	n, err := conn.Read(p)
	return n, nil, err
}

func lock(string) (*os.File, error) { return nil, errors.ErrUnsupported }
