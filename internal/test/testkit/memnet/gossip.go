package memnet

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	gossipPort = 7946
	// inbox is the number of unread packets at which further ones are dropped.
	inbox = 1024
)

// Drop drops packets with probability p.
func (n *Network) Drop(from, to string, p float64) {
	n.setFaults(func() { n.drop[direction{from, to}] = p })
}

// Duplicate delivers packets twice with probability p.
func (n *Network) Duplicate(from, to string, p float64) {
	n.setFaults(func() { n.duplicate[direction{from, to}] = p })
}

// Transport is a host that implements memberlist.Transport.
type Transport struct {
	host     *host
	addr     *net.TCPAddr
	listener *listener
}

var _ memberlist.Transport = (*Transport)(nil)

// Transport adds a host at the next address: 10.0.0.1:7946, 10.0.0.2:7946 and so on.
func (n *Network) Transport(name string) *Transport {
	h := n.addHost(name)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ip = n.ip.Next()
	addr := net.TCPAddrFromAddrPort(netip.AddrPortFrom(n.ip, gossipPort))
	return &Transport{h, addr, h.listenLocked(addr.String())}
}

// Addr returns the transport's host:port.
func (t *Transport) Addr() string { return t.addr.String() }

// FinalAdvertiseAddr always returns the transport's own address.
func (t *Transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.addr.IP, t.addr.Port, nil
}

// PacketCh returns the incoming packets.
func (t *Transport) PacketCh() <-chan *memberlist.Packet { return t.listener.packets }

// StreamCh returns the incoming connections.
func (t *Transport) StreamCh() <-chan net.Conn { return t.listener.conns }

// WriteTo sends a packet. A lost packet is not an error.
func (t *Transport) WriteTo(b []byte, addr string) (time.Time, error) {
	n, now := t.host.net, time.Now()
	n.mu.Lock()
	defer n.mu.Unlock()
	if t.host.dead {
		return now, net.ErrClosed
	}
	to := n.listeners[addr]
	if to == nil {
		return now, nil
	}
	w := direction{t.host.name, to.host}
	if n.isCutLocked(w) || rand.Float64() < n.drop[w] {
		return now, nil
	}
	t.send(to, b, n.delay[w])
	if rand.Float64() < n.duplicate[w] {
		t.send(to, b, n.delay[w])
	}
	return now, nil
}

func (t *Transport) send(to *listener, b []byte, delay time.Duration) {
	p := &memberlist.Packet{Buf: bytes.Clone(b), From: t.addr, Timestamp: time.Now().Add(delay)}
	deliver := func() {
		select {
		case to.packets <- p:
		default:
		}
	}
	if delay == 0 {
		deliver()
		return
	}
	time.AfterFunc(delay, deliver)
}

// DialTimeout opens a connection.
func (t *Transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return t.host.Dial(ctx, addr)
}

// Shutdown kills the transport's host: see Network.Kill.
func (t *Transport) Shutdown() error {
	t.host.net.Kill(t.host.name)
	return nil
}
