package sqlstore_test

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// failNext makes the next n statements or transactions fail as if the server were down.
func (f *faulty) failNext(n int) {
	f.set(func(f *faulty) {
		f.before = func(op) error {
			if n == 0 {
				return nil
			}
			n--
			return mysql.ErrInvalidConn
		}
	})
}

// Calls with and without a deadline wait out an outage that outlasts the normal retries.
func TestCallsSurviveDatabaseOutage(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")
	const tries = 10
	for name, call := range map[string]func(context.Context, *objects.Store) error{
		"put": func(ctx context.Context, s *objects.Store) error {
			_, err := s.Put(ctx, "new", bytes.NewReader([]byte("x")), objects.PutOptions{})
			return err
		},
		"put parts": func(ctx context.Context, s *objects.Store) error {
			_, err := s.Put(ctx, "new", bytes.NewReader(make([]byte, 7<<20)), objects.PutOptions{})
			return err
		},
		"get": func(ctx context.Context, s *objects.Store) error { _, _, err := s.ReadAll(ctx, "o", 1); return err },
		"list": func(ctx context.Context, s *objects.Store) error {
			_, err := s.List(ctx, objects.ListOptions{})
			return err
		},
		"delete": func(ctx context.Context, s *objects.Store) error { return s.Delete(ctx, "o", objects.Condition{}) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dsn := s.Database()
			f := newFaulty(t, dsn)
			store := objects.New(open(t, dsn, sqlstore.Config{Connector: f}))
			if _, err := store.Put(t.Context(), "o", bytes.NewReader([]byte("x")), objects.PutOptions{}); err != nil {
				t.Fatal(err)
			}
			f.failNext(tries)
			if err := call(t.Context(), store); err != nil {
				t.Error(err)
			}
		})
	}
}

// In a lasting outage, a call fails at its deadline and reports the cause.
func TestCallsFailAtDeadlineInLongOutage(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	dsn := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").Database()
	f := newFaulty(t, dsn)
	store := objects.New(open(t, dsn, sqlstore.Config{Connector: f}))
	f.failNext(-1)
	// On a busy machine, a short deadline may pass before the first attempt fails.
	var err error
	for d := 50 * time.Millisecond; d < time.Minute && !errors.Is(err, wire.ErrUnavailable); d *= 4 {
		ctx, cancel := context.WithTimeout(t.Context(), d)
		_, err = store.Stat(ctx, "o")
		cancel()
	}
	if !errors.Is(err, wire.ErrTimeout) || !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("stat: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	body := &hookedReader{left: 9 << 20, at: 1 << 20, f: cancel}
	if _, err := store.Put(ctx, "o", body, objects.PutOptions{}); !errors.Is(err, context.Canceled) && !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("put: %v", err)
	}
}
