package redistest

import (
	"bytes"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// Silent is an endpoint that takes connections and never answers.
func Silent(t testing.TB) wire.Endpoint {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return endpoint(l)
}

func endpoint(l net.Listener) wire.Endpoint {
	return wire.Endpoint{Host: "127.0.0.1", Port: l.Addr().(*net.TCPAddr).Port}
}

// Proxy passes TCP connections on to a server.
type Proxy struct {
	wire.Endpoint
	target string

	mu        sync.Mutex
	conns     map[net.Conn]struct{} // nil once the test has ended
	word      string                // replies to requests with this word are dropped
	remaining int                   // how many more replies to drop
	lost      int
	hangs     bool
	swallowed int
	done      sync.WaitGroup
}

// NewProxy listens on a free port; it ends with the test.
func NewProxy(t testing.TB, target wire.Endpoint) *Proxy {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{
		Endpoint: endpoint(l),
		target:   net.JoinHostPort(target.Host, strconv.Itoa(target.Port)),
		conns:    map[net.Conn]struct{}{},
	}
	p.done.Go(func() { p.serve(l) })
	t.Cleanup(func() {
		l.Close()
		p.Cut()
		p.mu.Lock()
		p.conns = nil
		p.mu.Unlock()
		p.done.Wait()
	})
	return p
}

// Address returns the proxy's host:port.
func (p *Proxy) Address() string { return net.JoinHostPort(p.Host, strconv.Itoa(p.Port)) }

// LoseReplies drops the replies to the next n requests that contain word, and closes their
// connections. The server still runs the commands. The word, such as "MSET", must be at
// the start of the request.
func (p *Proxy) LoseReplies(word string, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.word, p.remaining = word, n
}

// Lost is how many replies were lost.
func (p *Proxy) Lost() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lost
}

// Hang makes the proxy accept connections and data but pass nothing on, like a server that is
// stopped. When that ends, it closes the connections, because they have lost data.
func (p *Proxy) Hang(on bool) {
	p.mu.Lock()
	p.hangs = on
	p.mu.Unlock()

	if !on {
		p.Cut()
	}
}

// Swallowed is how many messages were not passed on because of Hang.
func (p *Proxy) Swallowed() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.swallowed
}

func (p *Proxy) swallows() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hangs {
		p.swallowed++
	}
	return p.hangs
}

// Cut closes all current connections. Both sides can detect that once it returns.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		abort(c)
	}
}

// abort closes a connection so that the peer notices at once. Close alone is not enough
// while a read is in progress.
func abort(c net.Conn) {
	c.(*net.TCPConn).CloseWrite()
	c.Close()
}

func (p *Proxy) serve(l net.Listener) {
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", p.target)
		if err != nil {
			client.Close()
			continue
		}
		if !p.track(client, server) {
			return
		}
		loses := new(atomic.Bool)
		p.done.Go(func() {
			p.pass(server, client, func(request []byte) bool {
				if p.shouldDrop(request) {
					loses.Store(true)
				}
				return false
			})
		})
		p.done.Go(func() { p.pass(client, server, func([]byte) bool { return loses.Load() }) })
	}
}

func (p *Proxy) track(client, server net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conns == nil {
		client.Close()
		server.Close()
		return false
	}
	p.conns[client], p.conns[server] = struct{}{}, struct{}{}
	return true
}

func (p *Proxy) shouldDrop(request []byte) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.remaining == 0 || !bytes.Contains(request, []byte(p.word)) {
		return false
	}
	p.remaining--
	p.lost++
	return true
}

// pass copies data until a connection ends or breaks returns true.
func (p *Proxy) pass(to, from net.Conn, breaks func([]byte) bool) {
	defer func() {
		abort(to)
		abort(from)
		p.mu.Lock()
		delete(p.conns, to)
		delete(p.conns, from)
		p.mu.Unlock()
	}()
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		if n > 0 && p.swallows() {
			continue
		}
		if n > 0 && !breaks(buf[:n]) {
			if _, err := to.Write(buf[:n]); err != nil {
				return
			}
		} else if n > 0 || err != nil {
			return
		}
	}
}
