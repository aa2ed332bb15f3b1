package sqlconn

import (
	"context"
	"database/sql/driver"
	"fmt"
	"net"
	"sync"

	"github.com/go-sql-driver/mysql"
)

// Route leads connections to one address at a time. It is safe for concurrent use.
type Route struct {
	mu      sync.Mutex
	address string             // guarded by mu
	current context.Context    // ends when the route leaves address; guarded by mu
	leave   context.CancelFunc // guarded by mu
}

// NewRoute returns a route to host:port.
func NewRoute(address string) *Route {
	r := &Route{address: address}
	r.current, r.leave = context.WithCancel(context.Background())
	return r
}

// Move sends new connections to address, and breaks those to the former one. A statement that
// waits for a hung server then fails at once, and its retry reaches the new server. Move reports
// whether the address has changed.
func (r *Route) Move(address string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if address == r.address {
		return false
	}

	r.leave()
	r.address = address
	r.current, r.leave = context.WithCancel(context.Background())
	return true
}

func (r *Route) target() (address string, current context.Context) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.address, r.current
}

// Lead makes cfg follow the route instead of its address, and returns cfg. A nil route changes nothing.
func (r *Route) Lead(cfg *mysql.Config) *mysql.Config {
	if r == nil || cfg.Net != "tcp" {
		return cfg
	}

	cfg.DialFunc = r.dial
	_ = cfg.Apply(mysql.BeforeConnect(r.aim)) // this option cannot fail
	return cfg
}

// aim sets the address of one connection, and the name that its server's certificate must have.
func (r *Route) aim(_ context.Context, cfg *mysql.Config) (err error) {
	cfg.Addr, _ = r.target()
	if cfg.TLS != nil {
		cfg.TLS.ServerName, _, err = net.SplitHostPort(cfg.Addr)
	}
	return err
}

// errMoved is an ErrBadConn, which tells database/sql and sqlstore that nothing was sent.
var errMoved = fmt.Errorf("the database has moved to another address: %w", driver.ErrBadConn)

func (r *Route) dial(ctx context.Context, network, address string) (net.Conn, error) {
	active, current := r.target()
	if address != active {
		return nil, errMoved
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	detach := context.AfterFunc(current, cancel)
	defer detach()

	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil && current.Err() != nil {
		return nil, errMoved
	}
	if err != nil {
		return nil, err
	}

	return &routedConn{TCPConn: conn.(*net.TCPConn), detach: context.AfterFunc(current, func() { conn.Close() })}, nil
}

// routedConn is closed when its route moves. It embeds the concrete type, because the driver
// checks idle connections by their descriptor.
type routedConn struct {
	*net.TCPConn
	detach func() bool
}

func (c *routedConn) Close() error {
	c.detach()
	return c.TCPConn.Close()
}
