package sqlstore_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

const shortTimeout = 20 * time.Millisecond

// readTimeouts shortens the driver's read timeout on demand, and counts how often it passes.
type readTimeouts struct {
	short  atomic.Bool
	passed atomic.Int64
}

type timedConn struct {
	net.Conn
	timeouts *readTimeouts
}

func (c timedConn) SetReadDeadline(at time.Time) error {
	if c.timeouts.short.Load() {
		at = time.Now().Add(shortTimeout)
	}
	return c.Conn.SetReadDeadline(at)
}

func (c timedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.timeouts.passed.Add(1)
	}
	return n, err
}

// dsn returns a DSN whose connections have these timeouts.
func (r *readTimeouts) dsn(t *testing.T, plain string) string {
	t.Helper()
	return wrappedDSN(t, plain, func(conn net.Conn) net.Conn { return timedConn{conn, r} })
}

// wrappedDSN returns a DSN whose connections are the results of wrap.
func wrappedDSN(t *testing.T, plain string, wrap func(net.Conn) net.Conn) string {
	t.Helper()
	cfg, err := mysql.ParseDSN(plain)
	if err != nil {
		t.Fatal(err)
	}

	network := cfg.Net
	cfg.Net = strings.ReplaceAll(t.Name(), "/", "-")
	mysql.RegisterDialContext(cfg.Net, func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return wrap(conn), err
	})
	t.Cleanup(func() { mysql.DeregisterDialContext(cfg.Net) })

	return cfg.FormatDSN()
}

// Each attempt costs a whole timeout, so a call that is out of patience must make no other.
func TestGetGivesUpOnAFrozenDatabase(t *testing.T) {
	t.Parallel()
	s := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")
	var timeouts readTimeouts
	backend := open(t, timeouts.dsn(t, s.Database()), sqlstore.Config{Patience: time.Nanosecond})
	backend.SetAnswerLimit(shortTimeout)
	store := objects.New(backend)
	if _, err := store.Put(t.Context(), "o", strings.NewReader("x"), objects.PutOptions{}); err != nil {
		t.Fatal(err)
	}

	s.Signal(syscall.SIGSTOP)
	defer s.Signal(syscall.SIGCONT)
	timeouts.short.Store(true)

	for _, waitsFor := range []string{"its statement", "a login"} {
		var err error
		testkit.Until(t, "the database has stopped", testkit.Holds(func() bool {
			timeouts.passed.Store(0)
			_, _, err = store.ReadAll(t.Context(), "o", 1)
			return err != nil
		}))

		if got := timeouts.passed.Load(); wire.CodeOf(err) != wire.CodeUnavailable || got != 1 {
			t.Errorf("a get that waits for %s: got %v after %d timeouts, want ErrUnavailable after 1", waitsFor, err, got)
		}
	}

	// Patience limits only the wait for a database that fails, and not a transfer.
	s.Signal(syscall.SIGCONT)
	timeouts.short.Store(false)
	large := make([]byte, 7<<20)
	if _, err := store.Put(t.Context(), "large", bytes.NewReader(large), objects.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	if got, _, err := store.ReadAll(t.Context(), "large", 8<<20); err != nil || len(got) != len(large) {
		t.Errorf("got %d bytes and %v, want %d", len(got), err, len(large))
	}
}
