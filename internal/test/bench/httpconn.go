package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// httpConn sends prepared requests on one connection. It avoids http.Client, whose
// goroutines would take processor time from the agent under measurement.
type httpConn struct {
	net.Conn
	in *bufio.Reader
}

func dialHTTP(network, addr string) (*httpConn, error) {
	conn, err := net.DialTimeout(network, addr, timeout)
	return &httpConn{conn, bufio.NewReaderSize(conn, 16<<10)}, err
}

// dialAll opens n connections, spread evenly over addrs.
func (b *bench) dialAll(n int, network string, addrs ...string) (conns []*httpConn) {
	for i := range n {
		conns = append(conns, must(dialHTTP(network, addrs[i%len(addrs)])))
		b.cleanup(conns[i].Close)
	}
	return conns
}

func getRequest(path string) []byte {
	return fmt.Appendf(nil, "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", path)
}

// postRequest builds a JSON request. Each line of header must end in CRLF.
func postRequest(path, header, body string) []byte {
	return fmt.Appendf(nil, "POST %s HTTP/1.1\r\nHost: localhost\r\n%sContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", path, header, len(body), body)
}

// do sends the parts of a request and discards the response, which must report success.
func (c *httpConn) do(request ...[]byte) error {
	c.SetDeadline(time.Now().Add(timeout))
	if _, err := new(net.Buffers(request)).WriteTo(c.Conn); err != nil {
		return err
	}
	res, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode/100 != 2 {
		return fmt.Errorf("the server answered %s", res.Status)
	}
	return errOf(io.Copy(io.Discard, res.Body))
}
