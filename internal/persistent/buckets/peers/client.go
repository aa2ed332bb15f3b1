// Package peers reaches the other agents, and through them the folders of their buckets. httpapi/bodyapi serves its requests.
package peers

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/lib/peerauth"
	"github.com/framedb/framedb/internal/lib/upgrade"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/stall"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// dialTimeout limits one attempt to connect to another agent.
	dialTimeout = 3 * time.Second
	// idleTimeout is how long an idle connection is kept.
	idleTimeout = time.Minute
	// pieceSize is the size of one write to a connection.
	pieceSize = 256 << 10
)

// Config configures a Client.
type Config struct {
	View func() *state.View
	// Prover identifies this agent to the others.
	Prover *peerauth.Prover
	// Dial connects to another agent's API.
	Dial    func(ctx context.Context, addr string) (net.Conn, error)
	Buffers *buffers.Pool
	// MaxIdle is how many idle connections to each agent are kept.
	MaxIdle int
}

// Client is safe for concurrent use.
type Client struct {
	cfg       Config
	transport *peerauth.Transport
}

// New returns a Client; it opens no connection.
func New(cfg Config) *Client {
	c := &Client{cfg: cfg}
	c.transport = &peerauth.Transport{Prover: cfg.Prover, Next: &http.Transport{
		DialContext: c.dial, MaxIdleConnsPerHost: cfg.MaxIdle, IdleConnTimeout: idleTimeout, DisableCompression: true,
		ExpectContinueTimeout: 2 * stall.Limit, // the watchdog comes first
	}}
	return c
}

// Close closes the idle connections.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// dial connects to another agent.
func (c *Client) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()

	conn, err := c.cfg.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return peerConn{Conn: conn, buffers: c.cfg.Buffers}, nil
}

// peerConn sends a request's body in large pieces. net/http would wake the other agent for each 32 KiB.
type peerConn struct {
	net.Conn
	buffers *buffers.Pool
}

func (c peerConn) ReadFrom(r io.Reader) (int64, error) {
	buffer := c.buffers.Get(pieceSize)
	defer c.buffers.Put(buffer)

	// The connection's own ReadFrom would ignore the buffer.
	return io.CopyBuffer(struct{ io.Writer }{c.Conn}, r, buffer.Bytes[:pieceSize])
}

// Send sends a request to a route of another agent.
func (c *Client) Send(ctx context.Context, node wire.NodeName, method, uri string) (*http.Response, error) {
	peer, registered := c.cfg.View().Node(node)
	if !registered {
		return nil, errors.New("it is not registered")
	}

	req, err := http.NewRequestWithContext(ctx, method, "http://"+peer.Address+uri, nil)
	if err != nil {
		return nil, err
	}

	return c.transport.RoundTrip(req)
}

// Upgrade opens a connection to a route of another agent.
// ctx limits only the opening.
func (c *Client) Upgrade(ctx context.Context, node wire.NodeName, path, protocol string) (io.ReadWriteCloser, error) {
	peer, registered := c.cfg.View().Node(node)
	if !registered {
		return nil, bodies.Transient("node %s is not registered", node)
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+peer.Address+path, nil)
	if err != nil {
		return nil, err
	}

	conn, res, err := upgrade.Do(req, protocol, c.transport.RoundTrip)
	if err != nil {
		return nil, err
	}

	if conn == nil {
		res.Body.Close()
		return nil, bodies.Transient("node %s answers with status %d", node, res.StatusCode)
	}
	return conn, nil
}
