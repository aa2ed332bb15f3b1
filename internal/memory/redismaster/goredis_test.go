package redismaster

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

// uses are the ways in which a go-redis client gets a connection.
func uses(ctx context.Context) map[string]func(*redis.Client) error {
	return map[string]func(*redis.Client) error{
		"command": func(rdb *redis.Client) error {
			return rdb.Ping(ctx).Err()
		},
		"pipeline": func(rdb *redis.Client) error {
			pipe := rdb.Pipeline()
			pipe.Ping(ctx)
			_, err := pipe.Exec(ctx)
			return err
		},
		"subscription": func(rdb *redis.Client) error {
			pubsub := rdb.Subscribe(ctx)
			defer pubsub.Close()
			return pubsub.Subscribe(ctx, "news")
		},
	}
}

func TestClientLeaksNothingWithAWrongPassword(t *testing.T) {
	cluster := redistest.StartCluster(t, 1)
	c := New(Config{Password: "wrong", RetryFor: -1}, "c1", cluster.Members("c1"))
	defer c.Close()

	cluster.Sentry[0].CheckFailuresLeakNothing(func() error {
		_, err := c.Redis(t.Context())
		return err
	})
}

func TestLinkLeaksNothingAfterFailedLogins(t *testing.T) {
	testkit.Slow(t)
	// A link without a run ID takes each server for a restarted one.
	for cause, password := range map[string]string{"wrong password": "wrong", "restarted server": redistest.Password} {
		newFailingLink := func(t *testing.T) (*link, *redistest.Server) {
			s := redistest.Start(t)
			l := newLink("", s.Endpoint, password, 1, redisdial.Dialer{}.Dial)
			t.Cleanup(func() { l.close(true) })
			return l, s
		}

		t.Run(cause+", own pool", func(t *testing.T) {
			l, s := newFailingLink(t)
			s.CheckFailuresLeakNothing(func() error { return l.probe(t.Context()) })
		})

		for name, use := range uses(t.Context()) {
			t.Run(cause+", "+name, func(t *testing.T) {
				l, s := newFailingLink(t)
				rdb, err := l.client(forCommands)
				if err != nil {
					t.Fatal(err)
				}

				s.CheckFailuresLeakNothing(func() error { return use(rdb) })
			})
		}
	}
}

// A frozen Redis cannot count its clients, so this test looks at the client's own sockets.
func TestGoRedisClosesTheSocketOfAFailedLogin(t *testing.T) {
	s, frozen := redistest.Start(t), redistest.Start(t)
	frozen.Pause()
	defer frozen.Resume()
	refuse := func(context.Context, *redis.Conn) error { return errNotMaster }

	for cause, c := range map[string]struct {
		opts redis.Options
		want error
	}{
		"frozen server": {redis.Options{Addr: frozen.Addr(), ReadTimeout: time.Millisecond}, os.ErrDeadlineExceeded},
		"failed check":  {redis.Options{Addr: s.Addr(), ReadTimeout: time.Minute, OnConnect: refuse}, errNotMaster},
	} {
		for name, use := range uses(t.Context()) {
			t.Run(cause+", "+name, func(t *testing.T) {
				rdb, dialed := watchedClient(t, c.opts)
				if err := use(rdb); !errors.Is(err, c.want) {
					t.Fatalf("got the error %v, want %v", err, c.want)
				}

				conn := <-dialed
				if err := conn.Close(); !errors.Is(err, net.ErrClosed) {
					t.Error("got an open socket, want a closed one")
				}
			})
		}
	}
}

// watchedClient returns a client that logs in and never retries, and the sockets that it dials.
func watchedClient(t *testing.T, opts redis.Options) (*redis.Client, <-chan net.Conn) {
	dialed := make(chan net.Conn, 10)
	opts.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := redisdial.Dialer{}.Dial(ctx, network, addr)
		if err == nil {
			dialed <- conn
		}
		return conn, err
	}
	opts.Password = redistest.Password
	opts.Protocol = 2
	opts.DisableIdentity = true
	opts.MaxRetries = -1

	rdb := NewGoRedis(opts)
	t.Cleanup(func() { rdb.Close() })

	return rdb, dialed
}

func TestGoRedisKeepsAConnectionAfterItsLogin(t *testing.T) {
	ctx := t.Context()
	s := redistest.Start(t)
	rdb, dialed := watchedClient(t, redis.Options{Addr: s.Addr(), ReadTimeout: time.Minute})

	// A subscriber may wait in vain before it has sent anything but the login.
	pubsub := rdb.Subscribe(ctx)
	defer pubsub.Close()
	if _, err := pubsub.ReceiveTimeout(ctx, time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("got the error %v, want a timeout", err)
	}
	if err := pubsub.Subscribe(ctx, "news"); err != nil {
		t.Fatal(err)
	}

	// After the first command, a refusal is the caller's business.
	if err := rdb.Ping(ctx).Err(); err != nil {
		t.Fatal(err)
	}
	if err := rdb.Do(ctx, "auth", "wrong").Err(); !redis.HasErrorPrefix(err, "WRONGPASS") {
		t.Fatalf("got the error %v, want WRONGPASS", err)
	}
	if err := rdb.Ping(ctx).Err(); err != nil {
		t.Fatal(err)
	}

	if len(dialed) != 2 {
		t.Errorf("got %d connections, want 2: one for the subscription and one for commands", len(dialed))
	}
}

func TestGoRedisLeavesNamesToItsDialer(t *testing.T) {
	var lookups atomic.Int32
	resolver := net.DefaultResolver
	defer func() { net.DefaultResolver = resolver }()
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		lookups.Add(1)
		return nil, errors.New("no name server")
	}}

	NewGoRedis(redis.Options{Addr: "redis.invalid:6379"}).Close()

	if got := lookups.Load(); got != 0 {
		t.Errorf("got %d calls to the name server, want none", got)
	}
}
