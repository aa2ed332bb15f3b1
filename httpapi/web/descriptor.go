package web

import (
	"bytes"
	"errors"
	"net"
	"os"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/internal/lib/localfile"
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
	return Reply{Written: true}, localfile.WriteWithFile(socket, head.Bytes(), file)
}
