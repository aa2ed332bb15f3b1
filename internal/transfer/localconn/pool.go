package localconn

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/caller"
	"github.com/framedb/framedb/internal/lib/token"
	"github.com/framedb/framedb/internal/lib/upgrade"
)

const (
	// DefaultPatience is the usual value of Pool.Patience.
	DefaultPatience = 2 * time.Second
	// pause is how long calls use HTTP after the agent has refused a connection, or was too slow.
	pause = 10 * time.Second

	// These are the limits of the client's idle HTTP connections too.
	maxIdle     = 64
	idleTimeout = time.Minute
)

// Agent is the agent that a client uses, and what it must know.
type Agent struct {
	// Socket is empty unless the client uses the agent's unix socket.
	Socket string
	// Deployment and MinIndex are the values of wire.HeaderDeployment and wire.HeaderMinIndex, or zero.
	Deployment string
	MinIndex   uint64
}

// Guard returns a context that also ends if an agent stops answering, while another one does.
type Guard func(context.Context) (guarded context.Context, release func())

// Provider is an http.RoundTripper that also has local connections to its agent.
type Provider interface{ LocalConnections() *Pool }

// Pool has the local connections of one client. It is safe for concurrent use.
type Pool struct {
	// Agent returns the agent for the next call.
	Agent func(context.Context) (Agent, Guard)
	// Token may be nil.
	Token *token.File
	// Patience is how long a call waits for the agent, unless the agent may have applied a change. The call then goes
	// over HTTP, which knows how to treat a slow or frozen agent.
	Patience time.Duration

	mu     sync.Mutex
	idle   []*Call                      // guarded by mu; the oldest first
	expiry *time.Timer                  // guarded by mu; nil unless it is running
	paused map[wire.FrameDBID]time.Time // guarded by mu; until when
}

// target is what a connection is good for.
type target struct {
	Agent
	id wire.FrameDBID
}

// Begin returns a connection for one call, which ctx interrupts. It returns nil if the call must go over HTTP.
// p may be nil.
func (p *Pool) Begin(ctx context.Context, id wire.FrameDBID) *Call {
	if p == nil || !IsSupported || ctx.Err() != nil || caller.Of(ctx) != "" { // a connection has one caller
		return nil
	}

	agent, guard := p.Agent(ctx)
	to := target{agent, id}
	if to.Socket == "" {
		return nil
	}

	call, isPaused := p.take(to)
	if call == nil && !isPaused {
		call = p.connect(ctx, to)
	}
	if call != nil {
		call.guard = guard
		call.watch(ctx)
	}
	return call
}

func (p *Pool) take(to target) (call *Call, isPaused bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if until, found := p.paused[to.id]; found && time.Now().Before(until) {
		return nil, true
	}

	for i, call := range slices.Backward(p.idle) {
		if call.target == to {
			p.idle = slices.Delete(p.idle, i, i+1)
			return call, false
		}
	}
	return nil, false
}

func (p *Pool) pause(id wire.FrameDBID) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.paused == nil || len(p.paused) >= maxIdle {
		p.paused = map[wire.FrameDBID]time.Time{}
	}
	p.paused[id] = time.Now().Add(pause)
}

func (p *Pool) putBack(call *Call) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if len(p.idle) == maxIdle {
		p.closeOldestLocked()
	}
	call.idleSince = time.Now()
	p.idle = append(p.idle, call)

	if p.expiry == nil {
		p.expiry = time.AfterFunc(idleTimeout, p.expire)
	}
}

func (p *Pool) expire() {
	p.mu.Lock()
	defer p.mu.Unlock()

	for len(p.idle) > 0 && time.Since(p.idle[0].idleSince) >= idleTimeout {
		p.closeOldestLocked()
	}

	p.expiry = nil
	if len(p.idle) > 0 {
		p.expiry = time.AfterFunc(idleTimeout-time.Since(p.idle[0].idleSince), p.expire)
	}
}

func (p *Pool) closeOldestLocked() {
	p.idle[0].socket.Close()
	p.idle = slices.Delete(p.idle, 0, 1)
}

// CloseIdle closes the connections that no call uses. p may be nil.
func (p *Pool) CloseIdle() {
	if p == nil {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.idle) > 0 {
		p.closeOldestLocked()
	}
}

// connect returns nil unless the agent upgrades a new connection.
func (p *Pool) connect(ctx context.Context, to target) *Call {
	address := "http://agent/v1/framedbs/" + url.PathEscape(string(to.id)) + "/connection"
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil
	}

	if to.Deployment != "" {
		req.Header.Set(wire.HeaderDeployment, to.Deployment)
	}
	if to.MinIndex > 0 {
		req.Header.Set(wire.HeaderMinIndex, strconv.FormatUint(to.MinIndex, 10))
	}

	u := &upgrader{path: to.Socket, patience: p.Patience}
	if res, err := p.Token.Client(&http.Client{Transport: u}).Do(req); err == nil {
		res.Body.Close()
	}

	if u.upgraded == nil {
		if ctx.Err() == nil {
			p.pause(to.id)
		}
		return nil
	}

	conn := Accept(u.upgraded)
	conn.takesFiles = true
	return &Call{Conn: conn, pool: p, target: to}
}

// upgrader is an http.RoundTripper that keeps the socket of an upgrade. It drops the bodies of other responses.
type upgrader struct {
	path     string
	patience time.Duration
	upgraded *net.UnixConn
}

func (u *upgrader) RoundTrip(req *http.Request) (*http.Response, error) {
	conn, err := new(net.Dialer).DialContext(req.Context(), "unix", u.path)
	if err != nil {
		return nil, err
	}

	conn.SetDeadline(time.Now().Add(u.patience))
	stop := context.AfterFunc(req.Context(), func() { conn.Close() })

	// The buffer of switched holds no byte of the protocol, because the client speaks first.
	switched, res, err := upgrade.Over(conn, req.Clone(req.Context()), Protocol)
	if err == nil {
		res.Body = http.NoBody
	}

	if stop() && switched != nil {
		u.upgraded = conn.(*net.UnixConn)
	} else {
		conn.Close()
	}
	return res, err
}
