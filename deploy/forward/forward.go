// Package forward is the stable address of a cluster that runs as processes: a
// TCP port that forwards each connection to the current master. It asks the
// Sentinels itself, so it follows a failover while no agent runs. It does not
// read the traffic; clients authenticate with Redis as usual.
package forward

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// masterWait is how long a new connection waits for a master. A client that
	// reconnects during a failover sees a delay instead of an error.
	masterWait = 30 * time.Second
	// retryInterval is the pause after a failed attempt to accept or to connect.
	retryInterval = 50 * time.Millisecond
)

// Serve forwards the connections of l to the master of the cluster that the file
// at path describes (a Config as JSON). It returns nil when ctx ends, or when both
// the file and the master are gone. It closes l and all connections.
//
// Errors: the file cannot be read at the start.
func Serve(ctx context.Context, l net.Listener, path string, log *slog.Logger) error {
	defer l.Close()
	masters, err := newTracker(path, log)
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	running.Go(func() {
		masters.run(ctx)
		l.Close()
	})
	for failing := false; ; {
		client, err := l.Accept()
		switch {
		case err == nil:
			running.Go(func() { forward(ctx, client.(*net.TCPConn), masters) })
		case errors.Is(err, net.ErrClosed):
			return nil
		case !failing:
			log.Warn("cannot accept connections, will retry", "err", err)
		default:
			retry.Sleep(ctx, retryInterval)
		}
		failing = err != nil
	}
}

// forward relays one connection until either side closes it or another member
// becomes master.
func forward(ctx context.Context, client *net.TCPConn, masters *tracker) {
	defer client.Close()
	masters.clients.Add(1)
	defer masters.clients.Add(-1)
	server, to := connect(ctx, masters)
	if server == nil {
		return
	}
	disconnect := func() {
		client.Close()
		server.Close()
	}
	defer context.AfterFunc(to.current, disconnect)()
	var requests sync.WaitGroup
	requests.Go(func() {
		_ = relay(server, client)
		_ = server.CloseWrite() // Redis sends its pending replies and closes its side
	})
	_ = relay(client, server) // the client learns of an error by the disconnect
	disconnect()
	requests.Wait()
}

// connect dials the master. It returns nil if there is none within masterWait.
func connect(ctx context.Context, masters *tracker) (*net.TCPConn, *master) {
	ctx, cancel := context.WithTimeout(ctx, masterWait)
	defer cancel()
	for ; ctx.Err() == nil; retry.Sleep(ctx, retryInterval) {
		to := masters.find(ctx)
		if to == nil {
			continue
		}
		if conn, err := new(net.Dialer).DialContext(ctx, "tcp", address(to.Endpoint)); err == nil {
			return conn.(*net.TCPConn), to
		}
	}
	return nil, nil
}

func address(e wire.Endpoint) string { return net.JoinHostPort(e.Host, strconv.Itoa(e.Port)) }
