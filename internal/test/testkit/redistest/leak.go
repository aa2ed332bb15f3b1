package redistest

import (
	"errors"
	"fmt"
	"runtime/debug"
	"strconv"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/internal/test/testkit"
)

const (
	// failedLogins is how often CheckFailuresLeakNothing calls its function.
	failedLogins = 300
	// keptConnections is how many connections the pools of a client may keep.
	keptConnections = 10
)

// CheckFailuresLeakNothing calls login a few hundred times. It fails the test if a call succeeds,
// or if the calls leave connections to the server open.
//
// The garbage collector would close a forgotten connection, so it is turned off meanwhile. The
// test must therefore not be parallel.
func (s *Server) CheckFailuresLeakNothing(login func() error) {
	s.t.Helper()
	previous := debug.SetGCPercent(-1)
	defer debug.SetGCPercent(previous)

	before := s.connections()
	for range failedLogins {
		if login() == nil {
			s.t.Fatal("got a login, want an error")
		}
	}

	testkit.Until(s.t, "the connections of failed logins are closed", func() error {
		if left := s.connections() - before; left > keptConnections {
			return fmt.Errorf("got %d more connections after %d failed logins, want at most %d", left, failedLogins, keptConnections)
		}
		return nil
	})
}

// connections returns the number of the server's clients.
func (s *Server) connections() int {
	s.t.Helper()
	rdb := redis.NewClient(options(s.Addr()))
	defer rdb.Close()

	info := rdb.InfoMap(s.t.Context(), "clients")
	n, err := strconv.Atoi(info.Item("Clients", "connected_clients"))
	if err != nil {
		s.t.Fatal(errors.Join(info.Err(), err))
	}

	return n
}
