package process

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"syscall"

	"github.com/framedb/framedb/client/wire"
)

const (
	maxPort = 65535
	// The range of AnyPort lies above well-known services and below Linux'
	// ip_local_port_range, where an outgoing connection could take the port of a stopped
	// member.
	anyPortFirst = 10240
	anyPortLast  = 32767
)

// ports tracks the ports reserved for servers, whether or not the servers are running.
type ports struct {
	mu    sync.Mutex
	owned map[int]bool
	// claims has the ports that are taken, and at which no server listens yet.
	claims map[int]io.Closer
	// freed has the ports of former servers, oldest first.
	freed []int
	// save records the used ports for the next driver. It is called with mu held.
	save func(used []int)
}

func newPorts() ports {
	return ports{owned: map[int]bool{}, claims: map[int]io.Closer{}, save: func([]int) {}}
}

func (p *ports) own(ports ...int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, n := range ports {
		p.ownLocked(n)
	}
}

func (p *ports) ownLocked(port int) {
	if port != 0 {
		p.owned[port] = true
		p.freed = slices.DeleteFunc(p.freed, func(n int) bool { return n == port })
	}
}

func (p *ports) release(ports ...int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, n := range ports {
		delete(p.owned, n)
		p.dropClaimLocked(n)
	}
	p.noteFreedLocked(ports)
	p.saveLocked()
}

// dropClaim ends the claim of a port at which a server listens now.
func (p *ports) dropClaim(port int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dropClaimLocked(port)
}

func (p *ports) dropAllClaims() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for port := range p.claims {
		p.dropClaimLocked(port)
	}
}

func (p *ports) dropClaimLocked(port int) {
	if claim, found := p.claims[port]; found {
		claim.Close()
		delete(p.claims, port)
	}
}

// claimLocked keeps the other agents of this machine from a port, and returns false if one of them
// was first. A claim is an abstract unix socket, which all users see, and which ends with its process.
func (p *ports) claimLocked(e wire.Endpoint) bool {
	claim, err := net.ListenPacket("unixgram", "@framedb-port-"+address(e))
	if err != nil {
		return !errors.Is(err, syscall.EADDRINUSE) // a sandbox may forbid such sockets
	}

	p.claims[e.Port] = claim
	return true
}

// take reserves and claims the first port in first..last that is neither reserved, claimed nor in use.
// It takes a freed port only if there is no other.
func (p *ports) take(ctx context.Context, host string, first, last int) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for n := range p.candidatesLocked(first, last) {
		// The claim comes first, because another agent drops its claim once its server listens.
		e := wire.Endpoint{Host: host, Port: n}
		if p.owned[n] || !p.claimLocked(e) {
			continue
		}

		free, err := portIsFree(ctx, e)
		if free {
			p.ownLocked(n)
			p.saveLocked()
			return n, nil
		}

		p.dropClaimLocked(n)
		if err != nil {
			return 0, err
		}
	}
	return 0, wire.Errorf(wire.CodeUnavailable, "no port from %d to %d is free at %s: free a port or configure another base port", first, last, host)
}

// takePort reserves the first free port from base on, or a random port if AnyPort is set.
func (d *Driver) takePort(ctx context.Context, host string, base int) (int, error) {
	last := maxPort
	if d.cfg.AnyPort {
		base, last = anyPortFirst+rand.IntN((anyPortLast-anyPortFirst)/2), anyPortLast
	}
	return d.ports.take(ctx, host, base, last)
}

// portIsFree tries to listen, as Redis will.
func portIsFree(ctx context.Context, e wire.Endpoint) (bool, error) {
	var lc net.ListenConfig
	l, err := lc.Listen(ctx, "tcp", address(e))
	switch {
	case err == nil:
		l.Close()
		return true, nil
	case errors.Is(err, syscall.EADDRINUSE), errors.Is(err, syscall.EACCES):
		return false, nil // EACCES: a privileged port
	default:
		return false, wire.InField("host", wire.Errorf(wire.CodeUnavailable, "cannot listen at %s: %v", address(e), err))
	}
}

func address(e wire.Endpoint) string { return net.JoinHostPort(e.Host, strconv.Itoa(e.Port)) }
