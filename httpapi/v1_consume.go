package httpapi

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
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

// prepareMove must be called before each proposal that moves a source. See
// Consumers.PrepareMove.
func (s *Server) prepareMove(c *gin.Context, source wire.SourceID, tag wire.NodeTag, to wire.ClusterName) error {
	if s.cfg.Consumers == nil {
		return nil
	}
	return s.cfg.Consumers.PrepareMove(c.Request.Context(), source, tag, to)
}

// v1Consume upgrades the connection to the consumer protocol. Without an Upgrade header it
// streams frames over plain HTTP.
func (s *Server) v1Consume(c *gin.Context) (reply, error) {
	if !strings.EqualFold(c.GetHeader("Upgrade"), wire.ConsumeProtocol) {
		return s.v1ConsumeStream(c)
	}
	hold, err := s.streams.take(1)
	if err != nil {
		return reply{}, err
	}
	defer hold.release()
	if c.Request.ProtoMajor != 1 {
		return reply{}, wire.Errorf(wire.CodeInvalidArgument, "this connection cannot be upgraded: use HTTP/1.1")
	}
	c.Status(http.StatusSwitchingProtocols)
	conn, rw, err := c.Writer.Hijack()
	if err != nil {
		return reply{}, wire.Errorf(wire.CodeInvalidArgument, "this connection cannot be upgraded: %v", err)
	}
	s.metrics.streams.Inc()
	defer s.metrics.streams.Dec()
	if _, err := conn.Write([]byte("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + wire.ConsumeProtocol + "\r\n\r\n")); err != nil {
		conn.Close()
		return reply{written: true}, nil
	}
	s.cfg.Consumers.Serve(s.stopping, conn, rw.Reader)
	return reply{written: true}, nil
}
