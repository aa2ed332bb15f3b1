// Package upgrade asks a server to switch an HTTP/1.1 connection to another protocol. The server's side is
// httpapi/web.Upgrade.
package upgrade

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
)

// Do adds the headers of an upgrade to req, and passes it to send. conn is nil unless the server has switched
// to the protocol. Without an error, the caller closes either conn or the response's body.
func Do(
	req *http.Request, protocol string, send func(*http.Request) (*http.Response, error),
) (conn io.ReadWriteCloser, res *http.Response, err error) {
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", protocol)

	res, err = send(req)
	if err != nil {
		return nil, nil, err
	}

	if res.StatusCode == http.StatusSwitchingProtocols && strings.EqualFold(res.Header.Get("Upgrade"), protocol) {
		conn, _ = res.Body.(io.ReadWriteCloser)
	}
	return conn, res, nil
}

// Over is like Do on a socket that the caller has dialed, and closes. If the server speaks first, its bytes
// may already be in the buffer of conn, so the caller must not read from the socket itself.
func Over(socket net.Conn, req *http.Request, protocol string) (conn io.ReadWriteCloser, res *http.Response, err error) {
	return Do(req, protocol, func(req *http.Request) (*http.Response, error) {
		if err := req.Write(socket); err != nil {
			return nil, err
		}

		in := bufio.NewReader(socket)
		res, err := http.ReadResponse(in, req)
		if err == nil && res.StatusCode == http.StatusSwitchingProtocols {
			res.Body = bufferedConn{in, socket}
		}
		return res, err
	})
}

type bufferedConn struct {
	io.Reader
	io.WriteCloser
}
