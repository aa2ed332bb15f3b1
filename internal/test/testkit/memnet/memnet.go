// Package memnet is an in-memory network with injectable faults, for running many agents
// in one process. Host connects Raft to it, and Transport connects gossip.
//
// A fault applies to one direction between two named hosts, and lasts until Heal.
// Connections behave like TCP: data may be late, but is never lost or reordered. Packets
// behave like UDP.
package memnet

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/framedb/framedb/raftstore/peer"
	"github.com/hashicorp/memberlist"
)

// backlog is the number of unaccepted connections at which Dial blocks.
const backlog = 64

// Network connects its hosts. All methods are safe for concurrent use.
type Network struct {
	mu              sync.Mutex
	port            int                  // guarded by mu, as are all below: the last assigned port
	ip              netip.Addr           // the last address assigned to a Transport
	hosts           map[string]*host     // the latest host of each name
	listeners       map[string]*listener // by address
	conns           map[*conn]bool       // open ends
	cut             map[direction]bool   // "" stands for every host
	delay           map[direction]time.Duration
	drop, duplicate map[direction]float64 // probabilities for packets
	changed         chan struct{}         // closed and replaced when faults change
}

// direction is a direction between two hosts.
type direction struct{ from, to string }

// New returns a network without faults.
func New() *Network {
	return &Network{
		hosts: map[string]*host{}, listeners: map[string]*listener{}, conns: map[*conn]bool{},
		cut: map[direction]bool{}, delay: map[direction]time.Duration{}, changed: make(chan struct{}),
		drop: map[direction]float64{}, duplicate: map[direction]float64{}, ip: netip.AddrFrom4([4]byte{10}),
	}
}

// Cut drops packets in one direction, and holds back all unread data of connections until
// Heal. Dial blocks while either direction is cut.
func (n *Network) Cut(from, to string) {
	n.setFaults(func() { n.cut[direction{from, to}] = true })
}

// Isolate cuts a host off from all others in both directions, like a pulled cable.
func (n *Network) Isolate(name string) {
	n.setFaults(func() { n.cut[direction{name, ""}], n.cut[direction{"", name}] = true, true })
}

// Partition cuts each side off from the other ones, both ways.
func (n *Network) Partition(sides ...[]string) {
	n.setFaults(func() {
		for i, side := range sides {
			for j, other := range sides {
				if i == j {
					continue
				}
				for _, from := range side {
					for _, to := range other {
						n.cut[direction{from, to}] = true
					}
				}
			}
		}
	})
}

// Delay delays packets and connection data by d.
func (n *Network) Delay(from, to string, d time.Duration) {
	n.setFaults(func() { n.delay[direction{from, to}] = d })
}

// Heal ends all faults and delivers the data that cuts held back.
func (n *Network) Heal() {
	n.setFaults(func() { clear(n.cut); clear(n.delay); clear(n.drop); clear(n.duplicate) })
}

// HealHost ends the faults from and to one host.
func (n *Network) HealHost(name string) {
	n.setFaults(func() {
		deleteHost(n.cut, name)
		deleteHost(n.delay, name)
		deleteHost(n.drop, name)
		deleteHost(n.duplicate, name)
	})
}

func deleteHost[V any](faults map[direction]V, name string) {
	maps.DeleteFunc(faults, func(w direction, _ V) bool { return w.from == name || w.to == name })
}

func (n *Network) setFaults(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
	close(n.changed)
	n.changed = make(chan struct{})
}

// Kill closes a host's listeners and connections, as the kernel does for a killed process.
// Data already sent still arrives. A restarted agent needs a new Host.
func (n *Network) Kill(name string) {
	n.mu.Lock()
	if h := n.hosts[name]; h != nil && !h.dead {
		h.dead = true
		close(h.died)
	}
	var listeners []*listener
	for _, l := range n.listeners {
		if l.host == name {
			listeners = append(listeners, l)
		}
	}
	var conns []*conn
	for c := range n.conns {
		if c.host == name {
			conns = append(conns, c)
		}
	}
	n.mu.Unlock()
	for _, l := range listeners {
		_ = l.Close()
	}
	for _, c := range conns {
		_ = c.Close()
	}
}

// faults returns the current faults of a direction, and a channel that closes when they
// change.
func (n *Network) faults(w direction) (cut bool, delay time.Duration, changed <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.isCutLocked(w), n.delay[w], n.changed
}

func (n *Network) isCutLocked(w direction) bool {
	return w.from != w.to && (n.cut[w] || n.cut[direction{w.from, ""}] || n.cut[direction{"", w.to}])
}

// Host returns one agent's end of the network. A restarted agent may reuse its name.
func (n *Network) Host(name string) peer.Network { return n.addHost(name) }

func (n *Network) addHost(name string) *host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := &host{net: n, name: name, died: make(chan struct{})}
	n.hosts[name] = h
	return h
}

type host struct {
	net  *Network
	name string
	died chan struct{} // closed by Kill
	dead bool          // guarded by net.mu
}

// Listen listens on host:port. Port 0 picks a port that was never used.
func (h *host) Listen(addr string) (net.Listener, error) {
	name, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if port == "0" {
		n.port++
		addr = net.JoinHostPort(name, fmt.Sprint(n.port))
	}
	switch {
	case h.dead:
		return nil, opError("listen", addr, net.ErrClosed)
	case n.listeners[addr] != nil:
		return nil, opError("listen", addr, syscall.EADDRINUSE)
	}
	return h.listenLocked(addr), nil
}

func (h *host) listenLocked(addr string) *listener {
	l := &listener{
		net: h.net, host: h.name, addr: address(addr), closed: make(chan struct{}),
		conns: make(chan net.Conn, backlog), packets: make(chan *memberlist.Packet, inbox),
	}
	h.net.listeners[addr] = l
	return l
}

// Dial opens a connection. It fails immediately if nothing listens at addr.
func (h *host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	for {
		l, wait, changed := h.route(addr)
		if l == nil {
			return nil, opError("dial", addr, syscall.ECONNREFUSED)
		}
		if wait == 0 && ctx.Err() == nil { // no timer that is already due: go.dev/issue/78156
			return h.open(ctx, l)
		}
		var ready <-chan time.Time
		if wait > 0 {
			timer := time.NewTimer(wait)
			defer timer.Stop()
			ready = timer.C
		}
		select {
		case <-ready:
			return h.open(ctx, l)
		case <-changed:
		case <-h.died:
			return nil, opError("dial", addr, net.ErrClosed)
		case <-ctx.Done():
			return nil, opError("dial", addr, ctx.Err())
		}
	}
}

// route returns the listener at addr and the round-trip time, which is negative during a
// cut.
func (h *host) route(addr string) (l *listener, wait time.Duration, changed <-chan struct{}) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if l = n.listeners[addr]; l == nil {
		return nil, 0, nil
	}
	forward, reverse := direction{h.name, l.host}, direction{l.host, h.name}
	if n.isCutLocked(forward) || n.isCutLocked(reverse) {
		return l, -1, n.changed
	}
	return l, n.delay[forward] + n.delay[reverse], n.changed
}

func (h *host) open(ctx context.Context, l *listener) (net.Conn, error) {
	near, far := h.net.pair(h, l)
	if near == nil {
		return nil, opError("dial", l.addr.String(), net.ErrClosed)
	}
	select {
	case l.conns <- far:
		return near, nil
	case <-l.closed:
		_, _ = near.Close(), far.Close()
		return nil, opError("dial", l.addr.String(), syscall.ECONNREFUSED)
	case <-ctx.Done():
		_, _ = near.Close(), far.Close()
		return nil, opError("dial", l.addr.String(), ctx.Err())
	}
}

type listener struct {
	net     *Network
	host    string
	addr    address
	conns   chan net.Conn
	packets chan *memberlist.Packet
	once    sync.Once
	closed  chan struct{}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case <-l.closed:
		return nil, opError("accept", l.addr.String(), net.ErrClosed)
	default:
	}
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, opError("accept", l.addr.String(), net.ErrClosed)
	}
}

// Close ends the connections that nobody has accepted, too.
func (l *listener) Close() error {
	l.once.Do(func() {
		l.net.mu.Lock()
		delete(l.net.listeners, string(l.addr))
		l.net.mu.Unlock()
		close(l.closed)
		for {
			select {
			case c := <-l.conns:
				_ = c.Close()
			default:
				return
			}
		}
	})
	return nil
}

func (l *listener) Addr() net.Addr { return l.addr }

type address string

func (address) Network() string  { return "mem" }
func (a address) String() string { return string(a) }

func opError(op, addr string, err error) error {
	if err == context.DeadlineExceeded {
		err = os.ErrDeadlineExceeded
	}
	return &net.OpError{Op: op, Net: "mem", Addr: address(addr), Err: err}
}
