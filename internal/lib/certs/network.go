package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"time"
)

// Network creates TCP connections. It uses TLS if Certs is set.
type Network struct {
	Certs *Certs
	// Optional accepts plaintext clients and falls back to plaintext for peers without TLS.
	// Use it only during a migration, because it is open to downgrade attacks.
	Optional bool
	// Refusal is sent to plaintext clients before they are disconnected.
	Refusal string
}

// Listen listens on host:port.
func (n *Network) Listen(addr string) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil || n.Certs == nil {
		return l, err
	}
	return &listener{l, n}, nil
}

// Dial connects to host:port.
func (n *Network) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil || n.Certs == nil {
		return conn, err
	}
	secure := tls.Client(conn, n.Certs.current().client)
	if err = secure.HandshakeContext(ctx); err == nil {
		return secure, nil
	}
	_ = conn.Close()
	if n.Optional && ctx.Err() == nil && speaksPlain(err) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	return nil, err
}

// DialTLS returns a function for http.Transport.DialTLSContext that verifies agents
// against the authority in the file ca. The timeout argument is the timeout of each dial.
//
// Errors: those of [Open].
func DialTLS(ca string, timeout time.Duration, log *slog.Logger) (func(ctx context.Context, network, addr string) (net.Conn, error), error) {
	authority, err := Open(Files{CA: ca}, log)
	if err != nil {
		return nil, err
	}
	n := Network{Certs: authority}
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return n.Dial(ctx, addr)
	}, nil
}

// speaksPlain reports whether a handshake failed because the peer does not support TLS, as
// opposed to a certificate problem.
func speaksPlain(err error) bool {
	var record tls.RecordHeaderError
	var alert tls.AlertError
	var untrusted *tls.CertificateVerificationError
	var unknown x509.UnknownAuthorityError
	switch {
	case errors.As(err, &alert), errors.As(err, &untrusted), errors.As(err, &unknown):
		return false
	}
	return errors.As(err, &record) || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
}

// listener accepts TLS connections. The protocol is detected on first use, so a slow
// client cannot block Accept.
type listener struct {
	net.Listener
	network *Network
}

func (l *listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &accepted{Conn: conn, network: l.network}, nil
}

// accepted is a connection that uses TLS or plaintext, depending on its first byte.
type accepted struct {
	net.Conn // the raw connection
	network  *Network

	once  sync.Once
	inner net.Conn // set by once
	err   error    // set by once
}

// handshake is the first byte of TLS.
const handshake = 22

func (a *accepted) begin() {
	var first [1]byte
	if _, a.err = io.ReadFull(a.Conn, first[:]); a.err != nil {
		return
	}
	raw := &peekedConn{a.Conn, first[:]}
	switch {
	case first[0] == handshake:
		a.inner = tls.Server(raw, a.network.Certs.current().server)
	case a.network.Optional:
		a.inner = raw
	default:
		a.refuse()
		a.err = errors.New("the client does not use TLS")
	}
}

// refuse sends the refusal and drains the input. Closing with unread data would reset the
// connection and discard the refusal.
func (a *accepted) refuse() {
	_ = a.Conn.SetDeadline(time.Now().Add(time.Second))
	_, _ = io.WriteString(a.Conn, a.network.Refusal)
	if half, can := a.Conn.(interface{ CloseWrite() error }); can {
		_ = half.CloseWrite()
	}
	_, _ = io.CopyN(io.Discard, a.Conn, 64<<10)
}

// NetConn returns the raw connection, for its socket options.
func (a *accepted) NetConn() net.Conn { return a.Conn }

func (a *accepted) Read(b []byte) (int, error) {
	if a.once.Do(a.begin); a.err != nil {
		return 0, a.err
	}
	return a.inner.Read(b)
}

func (a *accepted) Write(b []byte) (int, error) {
	if a.once.Do(a.begin); a.err != nil {
		return 0, a.err
	}
	return a.inner.Write(b)
}

// CloseWrite shuts down the writing side.
func (a *accepted) CloseWrite() error {
	if a.once.Do(a.begin); a.err != nil {
		return a.err
	}
	if half, can := a.inner.(interface{ CloseWrite() error }); can {
		return half.CloseWrite()
	}
	return nil
}

// peekedConn replays bytes that were already read from a connection.
type peekedConn struct {
	net.Conn
	rest []byte
}

func (c *peekedConn) Read(b []byte) (int, error) {
	if len(c.rest) > 0 {
		n := copy(b, c.rest)
		c.rest = c.rest[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}

// CloseWrite shuts down the writing side.
func (c *peekedConn) CloseWrite() error {
	if half, can := c.Conn.(interface{ CloseWrite() error }); can {
		return half.CloseWrite()
	}
	return nil
}
