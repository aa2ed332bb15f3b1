//go:build !linux

package forward

import (
	"io"
	"net"
)

// relay moves bytes until src ends.
func relay(dst, src *net.TCPConn) error {
	_, err := io.Copy(dst, src)
	return err
}
