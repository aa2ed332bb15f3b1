package sqlconn

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// frozenServer answers no login, and counts them.
type frozenServer struct {
	driver.Connector
	logins atomic.Int64
}

func (s *frozenServer) Connect(ctx context.Context) (driver.Conn, error) {
	s.logins.Add(1)

	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(time.Hour):
		return nil, errors.New("the driver's read timeout has passed")
	}
}

func TestLoginTimeoutIsSharedByWaitingCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const connections, limit = 2, 10 * time.Second
		server := &frozenServer{}
		db := sql.OpenDB(LimitLogins(server, limit))
		defer db.Close()
		db.SetMaxOpenConns(connections)

		var callers sync.WaitGroup
		for range 50 {
			callers.Go(func() {
				if err := db.PingContext(t.Context()); !IsConnectionError(err) {
					t.Errorf("got %v, want a connection error", err)
				}
			})
		}
		callers.Wait()
		if got := server.logins.Load(); got != connections {
			t.Errorf("got %d logins, want %d", got, connections)
		}

		// A later caller tries again, and its own deadline is no fault of the server.
		<-time.After(limit / 10)
		for range 2 {
			ctx, cancel := context.WithTimeout(t.Context(), limit/2)
			err := db.PingContext(ctx)
			cancel()
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v, want the caller's deadline", err)
			}
		}
	})
}
