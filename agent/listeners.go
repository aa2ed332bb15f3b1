package agent

import (
	"context"
	"encoding/xml"
	"errors"
	"net"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/lib/socketfile"
	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// plainHTTP is the response to a plaintext request on a TLS listener.
const plainHTTP = "HTTP/1.1 400 Bad Request\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n" +
	`{"success":false,"code":"invalid_argument","field":"addr","message":"this agent speaks TLS: use https://, and set FRAMEDB_CACERT to its CA file"}` + "\n"

// network returns the transport for connections between agents.
func (a *agent) network() certs.Network {
	return certs.Network{Certs: a.certs, Optional: a.cfg.TLSOptional}
}

// listen binds the addresses early, so that a second agent with the same addresses fails
// before it changes anything. Requests wait in the backlog until serve is called.
func listen(_ context.Context, a *agent) (err error) {
	if a.listeners, err = listenForAPI(a); err != nil {
		return err
	}

	tcp, unix := a.listeners[0], a.listeners[1]
	a.cfg.Listen = tcp.Addr().String()
	a.lifecycle.started("TCP listener", closer(tcp))
	a.lifecycle.started("unix listener", closer(unix))
	return nil
}

// listenForAPI binds the TCP address and the unix socket of the REST API, in that order.
func listenForAPI(a *agent) ([]net.Listener, error) {
	network := a.network()
	network.Refusal = plainHTTP
	tcp, err := network.Listen(a.cfg.Listen)
	if err != nil {
		return nil, wire.InField("listen", wire.Errorf(wire.CodeConflict,
			"%v: stop the program that listens there, or give another address (--listen)", err))
	}

	unix, err := listenUnix(&a.cfg)
	if err != nil {
		tcp.Close()
		return nil, wire.InField("socket", err)
	}
	return []net.Listener{tcp, unix}, nil
}

// listenUnix listens on a unix socket. It creates the socket's directory, which Redis may
// share.
func listenUnix(c *config.Config) (net.Listener, error) {
	if err := os.MkdirAll(filepath.Dir(c.Socket), 0o755); err != nil {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "%v", err)
	}

	// Pods can create files in the directory. They must get neither name, also while shared memory is off.
	if c.Driver == config.KubernetesDriver {
		if err := errors.Join(socketfile.Reserve(c.Socket), socketfile.Reserve(sharedmem.SocketPath(c.Socket))); err != nil {
			return nil, wire.Errorf(wire.CodeConflict, "%v: remove what lies there, or choose another path", err)
		}
	}
	return httpapi.ListenUnix(c.Socket)
}

func closer(l net.Listener) func(context.Context) error {
	return func(context.Context) error {
		if err := l.Close(); !errors.Is(err, net.ErrClosed) {
			return err
		}
		return nil
	}
}

// announced returns the address to advertise for a listener on bind, with port 0 in place
// of the listener's port. A standalone agent binds to loopback and advertises that.
func announced(c *config.Config, bind string) string {
	host, _, err := net.SplitHostPort(bind)
	if ip := net.ParseIP(host); err != nil || ip == nil || !ip.IsLoopback() {
		host = c.Advertise
	}
	return net.JoinHostPort(host, "0")
}

// reachable returns the address of a listener for other machines. It replaces a wildcard host by the
// advertised one.
func (a *agent) reachable(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if ip := net.ParseIP(host); err != nil || host != "" && (ip == nil || !ip.IsUnspecified()) {
		return listen
	}
	return net.JoinHostPort(a.cfg.Advertise, port)
}

// plainS3 is the response to a plaintext request on the S3 endpoint's TLS listener.
const plainS3 = "HTTP/1.1 400 Bad Request\r\nContent-Type: application/xml\r\nConnection: close\r\n\r\n" + xml.Header +
	"<Error><Code>InvalidRequest</Code><Message>this agent speaks TLS: use https://, and set AWS_CA_BUNDLE to its CA file</Message></Error>\n"

// listenS3 binds the address of the S3 endpoint, if there is one.
func listenS3(_ context.Context, a *agent) error {
	if a.cfg.S3Listen == "" {
		return nil
	}
	network := a.network()
	network.Refusal = plainS3
	l, err := network.Listen(a.cfg.S3Listen)
	if err != nil {
		return wire.InField("s3_listen", wire.Errorf(wire.CodeConflict,
			"%v: stop the program that listens there, or give another address (--s3-listen)", err))
	}
	a.s3, a.cfg.S3Listen = l, l.Addr().String()
	a.lifecycle.started("S3 listener", closer(l))
	a.log.Info("the S3 endpoint is on", "url", a.s3URL())
	return nil
}

// s3URL returns the URL of the S3 endpoint, or "" if there is none.
func (a *agent) s3URL() string {
	switch {
	case a.s3 == nil:
		return ""
	case a.certs != nil:
		return "https://" + a.reachable(a.cfg.S3Listen)
	}
	return "http://" + a.reachable(a.cfg.S3Listen)
}
