//go:build !unix

package localfile

import (
	"errors"
	"net"
	"os"
)

func readWithFile(conn *net.UnixConn, p []byte) (int, *os.File, error) {
	n, err := conn.Read(p)
	return n, nil, err
}

func lock(string) (*os.File, error) { return nil, errors.ErrUnsupported }
