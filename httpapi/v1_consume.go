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

// Consumers is what the handlers need of groups.Hub.
type Consumers interface {
	// Serve speaks with a consumer until its connection closes or ctx ends, and closes
	// it.
	Serve(ctx context.Context, conn net.Conn, in *bufio.Reader)
	// Each gives a consumer frame after frame, count in all or 0 for no end, and
	// acknowledges each when f has returned without an error.
	Each(ctx context.Context, in wire.Consume, count int, f func(frame wire.ConsumedFrame, data []byte) error) error
	// PrepareMove copies the groups of a source to the cluster that it is about to move to.
	PrepareMove(ctx context.Context, source wire.SourceID, tag wire.NodeTag, to wire.ClusterName) error
}

// prepareMove comes before each proposal that moves a source.
func (s *Server) prepareMove(c *gin.Context, source wire.SourceID, tag wire.NodeTag, to wire.ClusterName) error {
	if s.cfg.Consumers == nil {
		return nil
	}
	return s.cfg.Consumers.PrepareMove(c.Request.Context(), source, tag, to)
}

// v1Consume hands the connection over to the consumer groups, or sends frames where
// nobody asks for that.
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
