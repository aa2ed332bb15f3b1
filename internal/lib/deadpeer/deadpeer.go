// Package deadpeer notices that the machine at the other end of a TCP connection is gone.
//
// The kernel sends no keepalives while data is unacknowledged, and repeats that data for a quarter of an hour.
// TCP_USER_TIMEOUT is no remedy, because it also ends the connection to a peer that is alive but does not read.
package deadpeer

import (
	"crypto/tls"
	"net"
	"time"
)

// Watch makes the reads and writes of c time out once its peer's kernel has answered nothing for limit.
// The watch ends when c is closed. Outside Linux, it notices that only while no data is unacknowledged.
func Watch(c net.Conn, limit time.Duration) {
	if encrypted, isTLS := c.(*tls.Conn); isTLS {
		c = encrypted.NetConn()
	}
	tcp, isTCP := c.(*net.TCPConn)
	if !isTCP {
		return
	}

	const probes = 5
	interval := limit / 2 / probes
	tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: limit / 2, Interval: interval, Count: probes})

	var check func()
	check = func() {
		if IsSilent(tcp, limit) {
			tcp.SetDeadline(time.Now())
		}
		if isOpen(tcp) {
			time.AfterFunc(interval, check)
		}
	}
	time.AfterFunc(interval, check)
}

func isOpen(c *net.TCPConn) bool {
	raw, err := c.SyscallConn()
	return err == nil && raw.Control(func(uintptr) {}) == nil
}
