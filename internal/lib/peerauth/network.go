package peerauth

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
)

// Network makes TLS connections on which both ends prove that they have the secret. All agents derive the same
// key pair and accept only that. So there is no authority, and nothing expires.
type Network struct{ config *tls.Config }

// NewNetwork returns the network of the agents that have the secret.
func NewNetwork(secret Secret) (Network, error) {
	private := ed25519.NewKeyFromSeed(secret.derive("raft"))
	public := private.Public().(ed25519.PublicKey)
	certificate, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	if err != nil {
		return Network{}, fmt.Errorf("create the certificate for Raft: %w", err)
	}

	return Network{&tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}},
		ClientAuth:             tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,

		// This skips the authority, the name and the dates. TLS still checks that the other end has the private key.
		InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			if !public.Equal(state.PeerCertificates[0].PublicKey) {
				return ErrOtherSecret
			}
			return nil
		},
	}}, nil
}

// Listen listens on host:port. A connection's handshake is part of its first read or write.
func (n Network) Listen(addr string) (net.Listener, error) {
	tcp, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	return listener{tcp, n.config}, nil
}

// Dial connects to host:port.
//
// Errors: ErrOtherSecret, and those of the network.
func (n Network) Dial(ctx context.Context, addr string) (net.Conn, error) {
	secure, err := (&tls.Dialer{Config: n.config}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	return conn{secure.(*tls.Conn)}, nil
}

type listener struct {
	net.Listener
	config *tls.Config
}

func (l listener) Accept() (net.Conn, error) {
	tcp, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return conn{tls.Server(tcp, l.config)}, nil
}

type conn struct{ *tls.Conn }

// Close never blocks. That of tls.Conn waits for seconds if the other end has stopped reading.
func (c conn) Close() error { return c.NetConn().Close() }
