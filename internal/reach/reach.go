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
// something from that server through an agent. ErrNotFound counts as an answer.
func Find(ctx context.Context, addresses []string, probe func(context.Context) error) Route {
	if anyAccepts(ctx, addresses) {
		return Direct
	}

	limited, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	if err := probe(limited); err != nil && !errors.Is(err, wire.ErrNotFound) {
		return Unknown
	}

	// The server may have started while the agent was waiting for it.
	if anyAccepts(ctx, addresses) {
		return Direct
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
