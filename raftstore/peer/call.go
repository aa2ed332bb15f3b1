package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/rpc"
	"sync"
	"sync/atomic"

	"github.com/framedb/framedb/client/wire"
)

// service is the name under which an agent's calls are registered.
const service = "Agent"

// Server serves the exported methods of one value through net/rpc. A method's error is
// sent as plain text, so typed errors belong in the reply.
type Server struct {
	rpc      *rpc.Server
	listener net.Listener
	working  sync.WaitGroup // waits for accept and each connection's goroutine
}

// Serve handles the port's RPC connections until Close.
func (p *Port) Serve(methods any) (*Server, error) {
	s := &Server{rpc: rpc.NewServer(), listener: p.call}
	if err := s.rpc.RegisterName(service, methods); err != nil {
		return nil, fmt.Errorf("register calls: %w", err)
	}
	s.working.Go(s.accept)
	return s, nil
}

func (s *Server) accept() {
	for {
		conn, err := s.listener.Accept()
		if err != nil {
			return
		}
		s.working.Go(func() { s.rpc.ServeConn(coalesce(conn)) })
	}
}

// Close ends all connections and waits for the calls under way.
func (s *Server) Close() {
	_ = s.listener.Close()
	s.working.Wait()
}

// Conn is a connection for calls to one agent. Safe for concurrent use; calls
// do not wait for each other.
type Conn struct {
	to     wire.NodeName
	rpc    *rpc.Client
	broken *atomic.Bool
}

// watched is a connection that records read errors in broken.
type watched struct {
	net.Conn
	broken *atomic.Bool
}

func (w watched) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	if err != nil {
		w.broken.Store(true)
	}
	return n, err
}

// Connect opens an RPC connection. It returns the same errors as Dial.
func (p *Port) Connect(ctx context.Context, to wire.NodeName, addr string) (*Conn, error) {
	conn, err := p.Dial(ctx, KindCall, to, addr)
	if err != nil {
		return nil, err
	}
	broken := new(atomic.Bool)
	return &Conn{to, rpc.NewClient(watched{coalesce(conn), broken}), broken}, nil
}

// Broken reports whether the connection has ended.
func (c *Conn) Broken() bool { return c.broken.Load() }

// Close closes the connection. Pending calls fail with ErrOutcomeUnknown.
func (c *Conn) Close() { _ = c.rpc.Close() }

// Call makes an RPC and waits until the reply arrives, the connection closes or ctx ends.
// Do not use reply after an error. Errors: ErrUnavailable (nothing was sent),
// ErrOutcomeUnknown (no reply arrived), ErrInternal (the method returned an error).
func (c *Conn) Call(ctx context.Context, method string, args, reply any) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%w: %w", wire.Errorf(wire.CodeUnavailable, "the request to agent %s was not sent", c.to), err)
	}
	call := c.rpc.Go(service+"."+method, args, reply, make(chan *rpc.Call, 1))
	select {
	case <-call.Done:
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", wire.Errorf(wire.CodeOutcomeUnknown, "agent %s gave no answer", c.to), ctx.Err())
	}
	var answered rpc.ServerError
	switch {
	case call.Error == nil:
		return nil
	case errors.As(call.Error, &answered):
		return wire.Errorf(wire.CodeInternal, "agent %s: %v", c.to, call.Error)
	}
	return wire.Errorf(wire.CodeOutcomeUnknown, "agent %s gave no answer: %v", c.to, call.Error)
}

// Ask makes one RPC over a new connection.
func (p *Port) Ask(ctx context.Context, to wire.NodeName, addr, method string, args, reply any) error {
	conn, err := p.Connect(ctx, to, addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	return conn.Call(ctx, method, args, reply)
}
