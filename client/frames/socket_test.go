package frames_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func waitForSocket(t *testing.T, c *frames.Cluster, want string) {
	t.Helper()
	testkit.Until(t, "the client uses the socket", func() error {
		_, socket, err := c.Master(t.Context())
		if err == nil && socket != want {
			return fmt.Errorf("it uses %q", socket)
		}
		return err
	})
}

// A member has no socket while it restarts, and may be master before the client learns of the new one.
func TestSocketIsUsedOnceMembersNameIt(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1)
	server, restarting := cluster.Servers[0], cluster.Members("c1")
	restarting[0].Socket = ""
	c := open(t, frames.Config{}, restarting)
	put(t, c, "k", "by TCP")
	before, err := c.Redis(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	subscription := before.Subscribe(t.Context(), "news")
	defer subscription.Close()
	if _, err := subscription.Receive(t.Context()); err != nil {
		t.Fatal(err)
	}

	c.SetMembers(cluster.Members("c1"))
	waitForSocket(t, c, server.Socket)
	put(t, c, "k", "by socket")
	after, err := c.Redis(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if n, err := after.Publish(t.Context(), "news", "hello").Result(); n != 1 || err != nil {
		t.Fatalf("the message reached %d subscribers: %v", n, err)
	}
	if m, err := subscription.ReceiveMessage(t.Context()); err != nil || m.Payload != "hello" {
		t.Errorf("the earlier subscription received %v: %v", m, err)
	}

	admin := server.Client()
	testkit.Until(t, "the write and the message are on the socket, and the writer has left TCP", func() error {
		clients := admin.ClientList(t.Context()).Val()
		var bySocket, byTCP int
		for line := range strings.Lines(clients) {
			switch {
			case !strings.Contains(line, "cmd=mset") && !strings.Contains(line, "cmd=publish"):
			case strings.Contains(line, server.Socket):
				bySocket++
			default:
				byTCP++
			}
		}
		if bySocket != 2 || byTCP != 0 {
			return errors.New(clients)
		}
		return nil
	})
}

// beforeSocket returns a client that uses TCP, its server's socket, and a function that moves it there.
func beforeSocket(t *testing.T) (c *frames.Cluster, socket string, move func()) {
	cluster := redistest.StartCluster(t, 1)
	socket, restarting := cluster.Servers[0].Socket, cluster.Members("c1")
	restarting[0].Socket = ""
	c = open(t, frames.Config{}, restarting)
	return c, socket, func() {
		c.SetMembers(cluster.Members("c1"))
		waitForSocket(t, c, socket)
	}
}

// The pool prefers its last connection, so a busy writer would never leave TCP.
func TestSocketReplacesConnectionThatWasInUse(t *testing.T) {
	t.Parallel()
	c, socket, move := beforeSocket(t)
	m := (*redismaster.Client)(c)
	if err := m.Do(t.Context(), false, func(*redismaster.Conn) error { move(); return nil }); err != nil {
		t.Fatal(err)
	}
	if info, err := m.Read(t.Context(), "CLIENT", "INFO"); err != nil || !strings.Contains(fmt.Sprint(info), socket) {
		t.Errorf("the next call uses %v: %v", info, err)
	}
}

// A failover closes it in the same way, and so makes its subscribers leave the former master.
func TestCloseEndsRedisClientFromBeforeSocket(t *testing.T) {
	t.Parallel()
	c, _, move := beforeSocket(t)
	before, err := c.Redis(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	move()
	mustClose(t, c)
	if err := before.Ping(t.Context()).Err(); !errors.Is(err, redis.ErrClosed) {
		t.Errorf("got %v, want %v", err, redis.ErrClosed)
	}
}

func TestSocketIsTriedAgain(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for name, cancels := range map[string]bool{"after a timeout": false, "after the caller gave up": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := redistest.StartCluster(t, 1)
			dir := filepath.Dir(cluster.Servers[0].Socket)
			path, next := filepath.Join(dir, "slow"), filepath.Join(dir, "next")
			silent, err := net.Listen("unix", path)
			if err != nil {
				t.Fatal(err)
			}
			defer silent.Close()
			members := cluster.Members("c1")
			members[0].Socket = path
			c := open(t, frames.Config{RetryFor: time.Minute}, members)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go c.Master(ctx) // waitForSocket checks the result
			first, err := silent.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer first.Close()
			if cancels {
				cancel()
			}
			if err := errors.Join(os.Symlink(cluster.Servers[0].Socket, next), os.Rename(next, path)); err != nil {
				t.Fatal(err)
			}
			waitForSocket(t, c, path)
		})
	}
}

func TestSocketIsTriedAgainAfterItsQueueWasFull(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1)
	dir := filepath.Dir(cluster.Servers[0].Socket)
	path, next := filepath.Join(dir, "full"), filepath.Join(dir, "next")
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(fd)
	if err := errors.Join(syscall.Bind(fd, &syscall.SockaddrUnix{Name: path}), syscall.Listen(fd, 0)); err != nil {
		t.Fatal(err)
	}
	queued, err := net.Dial("unix", path) // takes the only place
	if err != nil {
		t.Fatal(err)
	}
	defer queued.Close()
	members := cluster.Members("c1")
	members[0].Socket = path
	c := open(t, frames.Config{RetryFor: time.Minute}, members)
	if _, socket, err := c.Master(t.Context()); err != nil || socket != "" {
		t.Fatalf("the client uses %q although its queue is full: %v", socket, err)
	}
	if err := errors.Join(os.Symlink(cluster.Servers[0].Socket, next), os.Rename(next, path)); err != nil {
		t.Fatal(err)
	}
	waitForSocket(t, c, path)
}
