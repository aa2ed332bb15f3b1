package sqlstore

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-sql-driver/mysql"
)

func TestRetryEndsWithThePatienceOnlyAfterATimeout(t *testing.T) {
	const late = defaultWaitLimit + time.Second
	noLogin := &net.OpError{Op: "dial", Err: context.DeadlineExceeded}

	// The first attempt takes a while and fails. A second one succeeds.
	for _, tc := range []struct {
		name        string
		takes       time.Duration
		err         error
		hasDeadline bool
		isOpening   bool // Open has no patience
		wantsRetry  bool
	}{
		{name: "a late failover breaks the connection", takes: late, err: mysql.ErrInvalidConn, wantsRetry: true},
		{name: "a long statement ends in a deadlock", takes: answerTimeout, err: &mysql.MySQLError{Number: 1213}, wantsRetry: true},
		{name: "a statement times out", takes: answerTimeout, err: mysql.ErrInvalidConn},
		{name: "a statement times out before the deadline", takes: answerTimeout, err: mysql.ErrInvalidConn, hasDeadline: true, wantsRetry: true},
		{name: "a login times out within the patience", takes: 2 * dialTimeout, err: noLogin, wantsRetry: true},
		{name: "a dial fails at once in Open", err: noLogin, isOpening: true, wantsRetry: true},
		{name: "a login times out in Open", takes: 2 * dialTimeout, err: noLogin, isOpening: true},
		{name: "a login times out after the patience", takes: late, err: noLogin},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx := t.Context()
				if tc.hasDeadline {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, time.Hour)
					defer cancel()
				}

				b := &Backend{server: &server{waitLimit: defaultWaitLimit, answerLimit: answerTimeout, log: slog.New(slog.DiscardHandler)}}
				waits := b.keepWaiting(ctx)
				if tc.isOpening {
					waits = func() bool { return false }
				}

				tries := 0
				err := b.retry(ctx, waits, "read", func(context.Context) error {
					tries++
					if tries > 1 {
						return nil
					}
					<-time.After(tc.takes)
					return tc.err
				})

				if (err == nil) != tc.wantsRetry {
					t.Errorf("got %v after %d attempts, want a second attempt: %v", err, tries, tc.wantsRetry)
				}
			})
		})
	}
}

func TestLoginLimitIsNotShortenedByTheDialTimeout(t *testing.T) {
	for dial, want := range map[time.Duration]time.Duration{
		0: 10 * time.Second, 100 * time.Millisecond: 10 * time.Second, 10 * time.Second: 20 * time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := mysql.NewConfig()
			cfg.DBName, cfg.Timeout = "objects", dial
			cfg.DialFunc = func(context.Context, string, string) (net.Conn, error) {
				silent, _ := net.Pipe()
				return silent, nil
			}
			connector, err := connectorOf(cfg, sendsBytes)
			if err != nil {
				t.Fatal(err)
			}

			start := time.Now()
			_, err = connector.Connect(t.Context())
			if got := time.Since(start); !isDialError(err) || got != want {
				t.Errorf("timeout=%v: got %v after %v, want a dial error after %v", dial, err, got, want)
			}
		})
	}
}
