package groupapi

import (
	"bufio"
	"context"
	"net"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// Consumers is the part of groups.Hub that the handlers use.
type Consumers interface {
	// Serve runs the consumer protocol until conn closes or ctx ends. It closes conn.
	Serve(ctx context.Context, conn net.Conn, in *bufio.Reader)
	// Each calls f for count frames, or indefinitely if count is 0. It acknowledges each frame
	// for which f returns nil.
	Each(ctx context.Context, in wire.Consume, count int, f func(frame wire.ConsumedFrame, data []byte) error) error
	// PrepareMove copies the groups of a source to the cluster that it is about to move to.
	PrepareMove(ctx context.Context, source wire.SourceID, tag wire.NodeTag, to wire.ClusterName) error
}

// Consume upgrades the connection to the consumer protocol. Without an Upgrade header it
// streams frames over plain HTTP.
func (s *Service) Consume(c *gin.Context) (web.Reply, error) {
	defer web.WatchPeer(c.Request)()
	if !strings.EqualFold(c.GetHeader("Upgrade"), wire.ConsumeProtocol) {
		return s.consumeStream(c)
	}
	done, err := s.cfg.Web.OpenStream()
	if err != nil {
		return web.Reply{}, err
	}
	defer done()
	if c.Request.ProtoMajor != 1 {
		return web.Reply{}, wire.Errorf(wire.CodeInvalidArgument, "this connection cannot be upgraded: use HTTP/1.1")
	}
	conn, in, err := web.Upgrade(c, wire.ConsumeProtocol, nil)
	if err != nil {
		return web.Reply{}, err
	}
	defer context.AfterFunc(web.Revoked(c), func() { conn.Close() })()
	if scope := web.ScopeOf(c); scope != nil {
		if in = s.narrowHello(conn, in, scope, s.cfg.Web.RoleOf(c) >= web.Writer); in == nil {
			conn.Close()
			return web.Reply{Written: true}, nil
		}
	}
	s.cfg.Consumers.Serve(s.cfg.Stopping, conn, in)
	return web.Reply{Written: true}, nil
}
