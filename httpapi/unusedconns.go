package httpapi

import (
	"net"
	"net/http"
	"sync"
)

// unusedConns has the connections of a server that have not sent a request yet. Browsers and Go's client open
// such spare ones, and http.Server.Shutdown would wait five seconds for each.
type unusedConns struct {
	mu sync.Mutex
	// The remaining fields are guarded by mu.
	conns    map[net.Conn]struct{}
	isClosed bool
}

func closeUnusedConnsOnShutdown(server *http.Server) {
	u := &unusedConns{conns: map[net.Conn]struct{}{}}
	server.ConnState = u.track
	server.RegisterOnShutdown(u.closeAll)
}

func (u *unusedConns) track(c net.Conn, state http.ConnState) {
	u.mu.Lock()
	defer u.mu.Unlock()

	switch {
	case state != http.StateNew:
		delete(u.conns, c)
	case u.isClosed:
		c.Close()
	default:
		u.conns[c] = struct{}{}
	}
}

func (u *unusedConns) closeAll() {
	u.mu.Lock()
	defer u.mu.Unlock()

	u.isClosed = true
	for c := range u.conns {
		c.Close()
	}
}
