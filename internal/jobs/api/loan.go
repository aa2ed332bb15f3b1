package api

import (
	"bufio"
	"net"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/jobs/keyloan"
)

// BorrowKeys takes a program's AWS credentials for as long as its connection lasts.
func (s *Service) BorrowKeys(c *gin.Context) (web.Reply, error) {
	loans := s.cfg.Loans
	if loans == nil || !web.Trusted(c.Request) {
		return web.Reply{}, wire.Errorf(wire.CodeInvalidArgument,
			"only a personal agent takes a program's credentials, and only through its socket: any other agent needs the setting origins")
	}

	return s.upgrade(c, keyloan.Protocol, "", func(conn net.Conn, in *bufio.Reader) { loans.Serve(s.cfg.Stopping, conn, in) })
}
