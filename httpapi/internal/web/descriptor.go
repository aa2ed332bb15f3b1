package web

import (
	"bytes"
	"errors"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/gin-gonic/gin"
)

// SendDescriptor answers a HEAD request on the unix socket with status 200 and the headers that have
// been set. The descriptor of file travels with the first byte. The connection ends afterwards,
// because net/http cannot send a descriptor.
func SendDescriptor(c *gin.Context, file *os.File) (Reply, error) {
	socket, isUnix := c.Request.Context().Value(socketKey{}).(*net.UnixConn)
	if !isUnix {
		return Reply{}, errors.New("only a unix socket can carry a descriptor")
	}

	c.Header("Connection", "close")
	head := bytes.NewBufferString("HTTP/1.1 200 OK\r\n")
	c.Writer.Header().Write(head)
	head.WriteString("\r\n")

	conn, _, err := c.Writer.Hijack()
	if err != nil {
		return Reply{}, err
	}
	defer conn.Close()

	socket.SetWriteDeadline(time.Now().Add(WriteTimeout))
	n, _, err := socket.WriteMsgUnix(head.Bytes(), syscall.UnixRights(int(file.Fd())), nil)
	if err == nil && n < head.Len() {
		_, err = socket.Write(head.Bytes()[n:])
	}
	return Reply{Written: true}, err
}
