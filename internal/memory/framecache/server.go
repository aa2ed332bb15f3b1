package framecache

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/socketfile"
	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// Admit decides whether a program may read frames, and whether it may also offer them. The
// connection identifies the program; token is empty if the program sent none. A returned
// error refuses the connection and is sent to the program.
//
// If there is a token, Admit is called again for each request, so it must be quick and must
// not call the Server.
type Admit func(from *net.UnixConn, token string) (mayWrite bool, err error)

// Server answers programs of this node on a unix socket.
type Server struct {
	store    *Store
	admit    Admit // nil admits everybody
	listener *socketfile.Listener
	maxConns int
	warned   time.Time // of the last warning
	work     sync.WaitGroup

	mu sync.Mutex
	// conns has the time of its arrival for a connection that was not welcomed yet, and
	// the zero time for the others.
	conns   map[*net.UnixConn]time.Time // guarded by mu; nil after Close
	readers map[uint64]*reader          // guarded by mu: by Hello.Reader
}

// reader is one program, with one or more connections.
type reader struct {
	conns map[*conn]bool // guarded by Server.mu
	loans map[*Loan]bool // guarded by Server.mu
	// kept holds the loans that wait for a Release. Server.mu guards it.
	kept     map[sharedmem.Location][]*Loan
	quota    quota
	features uint16 // of its first connection
}

const (
	// One reader may pin 1/quotaShare of the memory.
	quotaShare = 4
	// helloTimeout bounds the wait for a connection's first packet.
	helloTimeout = 5 * time.Second
	// acceptPause is the delay after a failed accept, for example with too many open files.
	acceptPause = 100 * time.Millisecond
)

// maxConnections leaves most file descriptors to the rest of the agent. Each connection
// also costs a buffer of sharedmem.MaxPacket.
func maxConnections() int {
	limit := uint64(4096)
	var files unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &files) == nil {
		limit = min(limit, files.Cur/8)
	}
	return int(limit)
}

// Listen listens on a socket next to the agent's API socket, replacing a stale one.
func Listen(agentSocket string, store *Store, admit Admit) (*Server, error) {
	path := sharedmem.SocketPath(agentSocket)
	l, err := socketfile.Listen("unixpacket", path)
	if err != nil {
		return nil, wire.InField("socket", wire.Errorf(wire.CodeUnavailable, "%v: the path has %d bytes, and at most 107 are allowed", err, len(path)))
	}
	return &Server{store: store, admit: admit, listener: l, maxConns: maxConnections(), conns: map[*net.UnixConn]time.Time{}, readers: map[uint64]*reader{}}, nil
}

// Serve accepts and serves connections until Close is called.
func (s *Server) Serve() error {
	for {
		nc, err := s.listener.AcceptUnix()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			s.warn("cannot accept a connection to shared memory", "err", err)
			time.Sleep(acceptPause)
			continue
		}
		if s.add(nc) {
			s.work.Go(func() {
				defer s.remove(nc)
				s.store.contain(func() { s.serve(nc) })
			})
		}
	}
}

// warn logs at most once a minute. Only Serve's goroutine calls it.
func (s *Server) warn(message string, args ...any) {
	if time.Since(s.warned) >= time.Minute {
		s.warned = time.Now()
		s.store.log.Warn(message, args...)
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

// add registers a connection, or closes it. At the limit, it takes the place of the one that
// has waited longest without a welcome, so that strangers cannot lock programs out.
func (s *Server) add(nc *net.UnixConn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conns == nil || len(s.conns) >= s.maxConns && !s.evictLocked() {
		nc.Close()
		return false
	}
	s.conns[nc] = time.Now()
	return true
}

func (s *Server) evictLocked() bool {
	var oldest *net.UnixConn
	for nc, arrived := range s.conns {
		if !arrived.IsZero() && (oldest == nil || arrived.Before(s.conns[oldest])) {
			oldest = nc
		}
	}
	if oldest == nil {
		s.warn("too many connections to shared memory; further programs read from Redis", "limit", s.maxConns)
		return false
	}
	delete(s.conns, oldest)
	oldest.Close()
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
	defer c.outbox.Close()
	hello, err := c.greet()
	if c.reader == nil {
		return
	}
	s.store.log.Debug("a program has connected to shared memory", "reader", hello.Reader)
	for err == nil {
		err = c.next(context.Background())
	}
	c.releaseAll()
	s.detachReader(c, hello.Reader)
}

// attachReader adds an admitted connection to its reader, unless it was closed meanwhile.
func (s *Server) attachReader(c *conn, hello sharedmem.Hello) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, open := s.conns[c.nc]; !open {
		return
	}
	s.conns[c.nc] = time.Time{}
	r := s.readers[hello.Reader]
	if r == nil {
		r = &reader{
			conns: map[*conn]bool{}, loans: map[*Loan]bool{}, kept: map[sharedmem.Location][]*Loan{},
			quota: quota{limit: s.store.cfg.Limit / quotaShare}, features: hello.Version,
		}
		s.readers[hello.Reader] = r
	}
	r.conns[c], c.reader = true, r
}

func (s *Server) detachReader(c *conn, id uint64) {
	s.mu.Lock()
	r := s.readers[id]
	var left map[*Loan]bool
	if delete(r.conns, c); len(r.conns) == 0 {
		delete(s.readers, id)
		left, r.loans = r.loans, nil
	}
	s.mu.Unlock()
	for l := range left {
		s.store.endLoan(l)
	}
}
