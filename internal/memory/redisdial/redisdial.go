// Package redisdial connects to Redis and Sentinel servers, with or without TLS.
//
// It serves package client and the agent with its drivers and forwarders; programs do not
// need it, because client.FrameDB connects for them.
package redisdial

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/certs"
)

// handshakeTimeout bounds a handshake, which a plaintext Redis never answers.
const handshakeTimeout = 5 * time.Second

// Dialer connects to the servers of one cluster. The zero value connects in plaintext.
type Dialer struct {
	TLS wire.TLSState
	// Authority verifies the servers. Without one, a server that uses TLS cannot be reached.
	Authority *Authority
	// AllowExpired accepts an expired certificate. Only a cluster's owner sets it, because
	// it must reach such a server to renew the certificate.
	AllowExpired bool
}

// Dial connects to "tcp" host:port or "unix" path. It sends no credentials.
//
// Dial falls back to plaintext only in the state wire.TLSSwitching.
func (d Dialer) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil || network == "unix" || d.TLS == wire.TLSOff {
		return conn, err
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if d.TLS == wire.TLSSwitching {
		if err = ping(ctx, conn); err == nil {
			return conn, nil
		}
		conn.Close()
		if !errors.Is(err, errNotPlaintext) {
			return nil, err
		}
		if conn, err = new(net.Dialer).DialContext(ctx, network, addr); err != nil {
			return nil, err
		}
	}
	secure, err := d.handshake(ctx, conn)
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("TLS handshake with %s: %w", addr, err)
	}
	return secure, nil
}

var errNotPlaintext = errors.New("the server does not answer in plaintext")

// ping sends a PING in plaintext and reads the reply, which may be an error. A server that
// uses TLS closes the connection at once, sometimes after an alert.
func ping(ctx context.Context, conn net.Conn) (err error) {
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer func() {
		if !stop() {
			err = ctx.Err()
		}
	}()
	if _, err := io.WriteString(conn, "PING\r\n"); err != nil {
		return errNotPlaintext
	}
	reply := make([]byte, 1024)
	n, _ := io.ReadAtLeast(conn, reply, 1)
	if reply[0] != '+' && reply[0] != '-' {
		return errNotPlaintext
	}
	for reply[n-1] != '\n' {
		if n, err = io.ReadAtLeast(conn, reply, 1); err != nil {
			return err
		}
	}
	return nil
}

func (d Dialer) handshake(ctx context.Context, conn net.Conn) (net.Conn, error) {
	secure := tls.Client(conn, &tls.Config{
		MinVersion: tls.VersionTLS12, ServerName: certs.RedisName, DynamicRecordSizingDisabled: true,
		InsecureSkipVerify: true, // verify replaces the default, which cannot reload the authority
		VerifyConnection:   func(s tls.ConnectionState) error { return d.verify(ctx, s.PeerCertificates) },
	})
	return tlsConn{secure}, secure.HandshakeContext(ctx)
}

// verify checks that the authority has signed a certificate for certs.RedisName. Addresses
// are not checked, because they change.
func (d Dialer) verify(ctx context.Context, chain []*x509.Certificate) error {
	options := x509.VerifyOptions{DNSName: certs.RedisName, Intermediates: x509.NewCertPool()}
	for _, cert := range chain[1:] {
		options.Intermediates.AddCert(cert)
	}
	check := func(roots *x509.CertPool) error {
		options.Roots = roots
		_, err := chain[0].Verify(options)
		if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); !ok || invalid.Reason != x509.Expired {
			return err
		}
		if !d.AllowExpired {
			return errExpired
		}
		earlier := options
		earlier.CurrentTime = chain[0].NotAfter
		_, err = chain[0].Verify(earlier)
		return err
	}
	return d.Authority.check(ctx, check)
}

// errExpired omits the current time, so that a stored reason stays the same.
var errExpired = errors.New("the server's certificate has expired or is not valid yet: renew redis_tls_cert_file on the agents")

// tlsConn is a TLS connection that behaves like the TCP connection below it.
type tlsConn struct{ *tls.Conn }

// Close sends no alert, which could block for seconds. Redis never executes a partial command.
func (c tlsConn) Close() error { return c.NetConn().Close() }

// SyscallConn lets pools check whether an idle connection is still open.
func (c tlsConn) SyscallConn() (syscall.RawConn, error) {
	return c.NetConn().(syscall.Conn).SyscallConn()
}
