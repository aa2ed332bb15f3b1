package framecache

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/sharedmem"
	"github.com/framedb/framedb/client/wire"
)

// Admit decides whether a program may read frames, and whether it may also offer them. The
// connection identifies the program; token is empty if the program sent none. A returned
// error refuses the connection and is sent to the program.
type Admit func(from *net.UnixConn, token string) (mayWrite bool, err error)

// Server answers programs of this node on a unix socket.
type Server struct {
	store    *Store
	admit    Admit // nil admits everybody
	listener *net.UnixListener
	work     sync.WaitGroup

	mu      sync.Mutex
	conns   map[*net.UnixConn]bool // guarded by mu; nil after Close
	readers map[uint64]*reader     // guarded by mu: by Hello.Reader
}

// reader is one program, with one or more connections.
type reader struct {
	conns int            // guarded by Server.mu
	loans map[*Loan]bool // guarded by Server.mu
	quota quota
}

// One reader may pin 1/quotaShare of the memory.
const quotaShare = 4

// Listen listens on a socket next to the agent's API socket, replacing a stale one.
func Listen(agentSocket string, store *Store, admit Admit) (*Server, error) {
	path := sharedmem.SocketPath(agentSocket)
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() == fs.ModeSocket {
		os.Remove(path) // if this fails, ListenUnix reports it
	}
	l, err := net.ListenUnix("unixpacket", &net.UnixAddr{Name: path, Net: "unixpacket"})
	if err != nil {
		return nil, wire.InField("socket", wire.Errorf(wire.CodeUnavailable, "%v: the path has %d bytes, and at most 107 are allowed", err, len(path)))
	}
	if err := os.Chmod(path, 0o666); err != nil {
		l.Close()
		return nil, err
	}
	return &Server{store: store, admit: admit, listener: l, conns: map[*net.UnixConn]bool{}, readers: map[uint64]*reader{}}, nil
}

// Serve accepts and serves connections until Close is called.
func (s *Server) Serve() error {
	for {
		nc, err := s.listener.AcceptUnix()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			return err
		}
		if s.add(nc) {
			s.work.Go(func() {
				defer s.remove(nc)
				s.store.contain(func() { s.serve(nc) })
			})
		}
	}
}

// Close ends all connections and waits for them.
func (s *Server) Close() error {
	err := s.listener.Close()
	s.mu.Lock()
	for nc := range s.conns {
		nc.Close()
	}
	s.conns = nil
	s.mu.Unlock()
	s.work.Wait()
	return err
}

func (s *Server) add(nc *net.UnixConn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conns == nil {
		nc.Close()
		return false
	}
	s.conns[nc] = true
	return true
}

func (s *Server) remove(nc *net.UnixConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, nc)
	nc.Close()
}

// serve answers one connection. A malformed packet ends it. After a panic, the reader's
// pins and loans are never released, because it may still use its views.
func (s *Server) serve(nc *net.UnixConn) {
	c := &conn{server: s, nc: nc, packet: make([]byte, sharedmem.MaxPacket), control: make([]byte, unix.CmsgSpace(4)), sent: map[sharedmem.SegmentID]bool{}}
	hello, err := c.greet()
	if err != nil {
		return
	}
	s.store.log.Debug("a program has connected to shared memory", "reader", hello.Reader)
	c.reader = s.enter(hello.Reader)
	for err == nil {
		err = c.next(context.Background())
	}
	c.releaseAll()
	s.leave(hello.Reader)
}

func (s *Server) enter(id uint64) *reader {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.readers[id]
	if r == nil {
		r = &reader{loans: map[*Loan]bool{}, quota: quota{limit: s.store.cfg.Limit / quotaShare}}
		s.readers[id] = r
	}
	r.conns++
	return r
}

func (s *Server) leave(id uint64) {
	s.mu.Lock()
	r := s.readers[id]
	var left map[*Loan]bool
	if r.conns--; r.conns == 0 {
		delete(s.readers, id)
		left, r.loans = r.loans, nil
	}
	s.mu.Unlock()
	for l := range left {
		s.store.endLoan(l)
	}
}
