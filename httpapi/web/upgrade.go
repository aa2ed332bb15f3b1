package web

import (
	"bufio"
	"bytes"
	"net"
	"net/http"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

// Upgrade takes the connection from net/http, and switches it to a protocol that the request has asked for.
// The response also has the extra headers, which may be nil. The caller reads from in, and closes conn. If the
// response cannot be written, conn is closed already, as if the client had left.
//
// Errors: ErrInvalidArgument.
func Upgrade(c *gin.Context, protocol string, extra http.Header) (conn net.Conn, in *bufio.Reader, err error) {
	c.Status(http.StatusSwitchingProtocols)
	conn, buffered, err := c.Writer.Hijack()
	if err != nil {
		return nil, nil, wire.Errorf(wire.CodeInvalidArgument, "this connection cannot be upgraded: %v", err)
	}

	head := bytes.NewBufferString("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + protocol + "\r\n")
	extra.Write(head)
	head.WriteString("\r\n")

	conn.SetDeadline(time.Now().Add(WriteTimeout))
	if _, err := head.WriteTo(conn); err != nil {
		conn.Close()
	}
	conn.SetDeadline(time.Time{})
	return conn, buffered.Reader, nil
}

// UpgradeSocket is like Upgrade for a connection of the unix socket. The caller uses socket, and closes conn.
//
// Errors: ErrInvalidArgument.
func UpgradeSocket(c *gin.Context, protocol string) (conn net.Conn, socket *net.UnixConn, err error) {
	socket, isUnix := c.Request.Context().Value(socketKey{}).(*net.UnixConn)
	if !isUnix || c.GetHeader("Upgrade") != protocol {
		return nil, nil, wire.Errorf(wire.CodeInvalidArgument, "this route needs the agent's unix socket, and the header Upgrade: %s", protocol)
	}

	conn, _, err = Upgrade(c, protocol, nil)
	if err != nil {
		return nil, nil, err
	}

	conn.SetDeadline(time.Now().Add(WriteTimeout))
	return conn, socket, nil
}
