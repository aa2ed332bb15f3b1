package launcher

import (
	"context"
	"errors"
	"net"
	"sync"
)

// ClosedNetwork is the Raft network of an agent that stays alone. It opens no port, because any user of
// the machine could propose commands there.
type ClosedNetwork struct{}

// Listen returns a listener at which nothing arrives.
func (ClosedNetwork) Listen(string) (net.Listener, error) {
	closed := make(chan struct{})
	return closedListener{closed: closed, close: sync.OnceFunc(func() { close(closed) })}, nil
}

// Dial always fails.
func (ClosedNetwork) Dial(context.Context, string) (net.Conn, error) {
	return nil, errors.New("a personal agent connects to no other agent")
}

type closedListener struct {
	closed chan struct{}
	close  func()
}

func (l closedListener) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

func (l closedListener) Close() error {
	l.close()
	return nil
}

func (closedListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }
