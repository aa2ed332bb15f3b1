// Package reach finds out that a program has no route to a server that its agent reaches. That is
// so in a container of its own, where the server's address on loopback means the container itself.
package reach

import (
	"context"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	dialTimeout  = 2 * time.Second
	agentTimeout = 5 * time.Second
)

// ProbeKey is the object that an agent is asked for. It need not exist.
const ProbeKey = "framedb.probe"

// ErrNoRoute is matched by the error of a call that needs a server which only the agent reaches.
// Such a call has sent nothing.
var ErrNoRoute = errors.New("run this program in the agent's network; in Compose, set network_mode: service:framedb")

// NoRoute returns the error for a cluster that only the agent reaches. Its code is wire.CodeUnavailable.
func NoRoute(cluster wire.ClusterName) error {
	return noRouteError{wire.Errorf(wire.CodeUnavailable, "Redis is not reachable from here, though the agent reaches cluster %s: %v", cluster, ErrNoRoute)}
}

// noRouteError has the remedy in its wire.Error, which is all that some callers print.
type noRouteError struct{ error }

func (e noRouteError) Unwrap() []error { return []error{e.error, ErrNoRoute} }

// Route is a way to a server.
type Route int

// The results of Find.
const (
	// Unknown means that neither the program nor its agent reaches the server, which may be down.
	Unknown Route = iota
	Direct
	ThroughAgent
)

// Find tries the TCP addresses of a server. If none accepts, it calls probe, which must read
// something from that server through an agent, and return nil if the server has answered.
func Find(ctx context.Context, addresses []string, probe func(context.Context) error) Route {
	if anyAccepts(ctx, addresses) {
		return Direct
	}

	limited, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	if probe(limited) != nil {
		return Unknown
	}

	// The server may have started while the agent was waiting for it.
	if anyAccepts(ctx, addresses) {
		return Direct
	}
	if ctx.Err() != nil {
		return Unknown // the addresses were not tried to the end
	}
	return ThroughAgent
}

// Sentinels returns the addresses at which a program looks for the master of these members.
func Sentinels(members []wire.Instance) (addresses []string) {
	for _, m := range members {
		addresses = append(addresses, net.JoinHostPort(m.Host, strconv.Itoa(m.SentinelPort)))
	}
	return addresses
}

func anyAccepts(ctx context.Context, addresses []string) bool {
	dialer := net.Dialer{Timeout: dialTimeout}
	for _, address := range addresses {
		if conn, err := dialer.DialContext(ctx, "tcp", address); err == nil {
			conn.Close()
			return true
		}
	}
	return false
}
