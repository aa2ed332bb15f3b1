// Package connowner asks the kernel which user owns the other end of a TCP connection on loopback.
package connowner

import (
	"errors"
	"net"
	"net/netip"

	"github.com/prometheus/procfs"
)

// ErrNoOwner is returned when no program holds the other end, for example because it has closed it.
var ErrNoOwner = errors.New("no program of this machine holds the other end of the connection")

// ends are the addresses of a connection, without IPv4 mapped into IPv6.
type ends struct{ client, server netip.AddrPort }

// Of returns the user who has created the client's socket of an accepted connection.
//
// Errors: ErrNoOwner, or the reason why the kernel cannot be asked.
func Of(c *net.TCPConn) (uid uint32, err error) {
	e := endsOf(c)
	if !e.client.Addr().IsLoopback() || !e.server.Addr().IsLoopback() {
		return 0, ErrNoOwner
	}

	// A chroot may lack /proc, and gVisor lacks sock_diag. A kernel without the module tcp_diag says that
	// the socket does not exist, so the slow way follows after any error.
	if uid, err = e.askSockDiag(); err == nil {
		return uid, nil
	}
	return e.searchProc()
}

func endsOf(c *net.TCPConn) ends {
	client, _ := c.RemoteAddr().(*net.TCPAddr)
	server, _ := c.LocalAddr().(*net.TCPAddr)
	if client == nil || server == nil {
		return ends{}
	}
	return ends{addrPort(client.IP, uint64(client.Port)), addrPort(server.IP, uint64(server.Port))}
}

func addrPort(ip net.IP, port uint64) netip.AddrPort {
	addr, _ := netip.AddrFromSlice(ip)
	return netip.AddrPortFrom(addr.Unmap(), uint16(port))
}

// procReads is how often the tables are read. A read can miss a row while other sockets come and go.
const procReads = 3

// searchProc reads /proc/net/tcp and tcp6. A client's IPv6 socket can also connect to an IPv4 address.
func (e ends) searchProc() (uid uint32, err error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, err
	}

	for range procReads {
		//lint:ignore SA1019 the advice is to use netlink, and this is the way without it
		for _, read := range []func() (procfs.NetTCP, error){proc.NetTCP, proc.NetTCP6} {
			sockets, _ := read() // a kernel without IPv6 lacks the second table
			for _, s := range sockets {
				// A socket that its program has closed has no inode, and shows the user 0.
				if s.Inode != 0 && e == (ends{addrPort(s.LocalAddr, s.LocalPort), addrPort(s.RemAddr, s.RemPort)}) {
					return uint32(s.UID), nil
				}
			}
		}
	}
	return 0, ErrNoOwner
}
