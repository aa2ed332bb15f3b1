// Package cluster uses gossip (memberlist) to track which agents are alive and where they
// listen.
//
// This package and those below it are not an API, and change freely. Programs import package client.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
)

const (
	// deadNodeReclaim is how long an agent must be dead before its name can be used at another
	// address. A lower value lets a moved agent return sooner; a higher one protects a stalled
	// agent from being replaced. Without it, the name stays blocked until memberlist forgets
	// the dead agent.
	deadNodeReclaim = time.Second
	// tcpTimeout limits one state exchange, about 200 KiB for a thousand agents. A lower value
	// wastes less time on unresponsive peers; a higher one tolerates a slower network.
	tcpTimeout = 5 * time.Second
	// leaveTimeout limits Leave even if its context has no deadline. The announcement goes out
	// within a few gossip rounds of 200 ms, or not at all.
	leaveTimeout = 5 * time.Second
	// keySize selects AES-256.
	keySize = 32
)

// Config configures gossip on one agent.
type Config struct {
	Node wire.NodeName
	// Label prevents separate deployments from merging by accident. It has 1 to 255 bytes and
	// must be the same on all agents of a deployment.
	Label string
	// Key encrypts all gossip. It has 32 bytes, and must be the same on all agents of a deployment.
	Key []byte
	// Bind is the host:port on which gossip listens for TCP and UDP. Port 0 picks a free port.
	// The host is an IP address or a name; an empty host means all IPv4 addresses.
	Bind string
	// Advertise is the host:port that other agents dial. Port 0 means the bound port. The
	// default is Bind. If Bind is a wildcard, the default is the machine's first private
	// address, or else its first non-loopback address.
	Advertise string
	// Join lists where to find other agents. It may be empty. Each entry is
	//   - host:port, where a host name stands for all its addresses, or
	//   - file:path, a file with one host:port per line. Blank lines and lines
	//     starting with # are ignored. The file may be missing.
	// Names are resolved and files are read on every attempt.
	Join []string
	Meta Meta
	// Alone opens no port, so no other agent can join. It replaces Bind, Advertise and Transport.
	Alone bool

	Resolver  Resolver             // resolves the names in Join; nil means net.DefaultResolver
	Transport memberlist.Transport // replaces Bind and Advertise in tests; Close shuts it down

	Logger     *slog.Logger          // nil logs nothing
	Registerer prometheus.Registerer // nil registers nothing
}

func (c *Config) validate() error {
	if err := c.Node.Validate(); err != nil {
		return wire.InField("node", err)
	}
	if c.Label == "" || len(c.Label) > memberlist.LabelMaxSize {
		return wire.InField("label", wire.Errorf(wire.CodeInvalidArgument, "give 1 to %d bytes, the same on all agents of a deployment", memberlist.LabelMaxSize))
	}
	if len(c.Key) != keySize {
		return wire.InField("key", wire.Errorf(wire.CodeInvalidArgument, "give %d bytes, the same on all agents of a deployment", keySize))
	}
	for _, seed := range c.Join {
		if err := checkSeed(seed); err != nil {
			return wire.InField("join", err)
		}
	}
	return nil
}

// Cluster is this agent's membership. All methods are safe for concurrent use.
type Cluster struct {
	log       *slog.Logger
	list      *memberlist.Memberlist
	addr      string
	members   *members
	addrCheck *addrCheck
	// conflicts records name conflicts.
	conflicts *nameConflicts
	joiner    *joiner
	meta      nodeMeta
	metrics   prometheus.Collector
	registry  prometheus.Registerer

	stop    context.CancelFunc // stops the goroutines in working
	working sync.WaitGroup     // tracks joiner.run and rejoin, which run until Close
	leaving sync.WaitGroup     // tracks Leave's goroutines, which start only while mu is held and closed is false

	mu     sync.Mutex
	closed bool // guarded by mu
}

// Open starts gossip and returns immediately. Joining continues in the background until
// Close, because the other agents may start later.
//
// Errors: ErrInvalidArgument (Field names the part of cfg), ErrTooLarge (Meta),
// ErrConflict (Bind is taken).
func Open(cfg Config) (*Cluster, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	c := &Cluster{
		log: cfg.Logger.With("component", "gossip"), registry: cfg.Registerer,
		members: newMembers(), conflicts: newNameConflicts(),
	}
	if err := c.meta.set(cfg.Meta); err != nil {
		return nil, err
	}
	c.addrCheck = &addrCheck{cfg.Node, c.members, make(chan struct{}, 1)}
	if err := c.create(cfg); err != nil {
		return nil, err
	}
	if err := c.register(); err != nil {
		return nil, errors.Join(err, c.list.Shutdown())
	}
	c.joiner = newJoiner(c.log, cfg, c.members, c.conflicts, c.exchange)
	ctx, cancel := context.WithCancel(context.Background())
	c.stop = cancel
	c.working.Go(func() { c.joiner.run(ctx) })
	c.working.Go(func() { c.rejoin(ctx) })
	return c, nil
}

// create starts memberlist, based on its LAN defaults.
func (c *Cluster) create(cfg Config) error {
	conf := memberlist.DefaultLANConfig()
	conf.Name = string(cfg.Node)
	conf.Label = cfg.Label
	conf.SecretKey = cfg.Key
	conf.DeadNodeReclaimTime = deadNodeReclaim
	conf.Delegate = &c.meta
	conf.Events = c.members
	conf.Merge = c.addrCheck
	conf.Conflict = c.conflicts
	conf.TCPTimeout = tcpTimeout
	conf.Logger = lineLogger(c.log)
	conf.Transport = cfg.Transport
	if cfg.Alone {
		conf.Transport = closedTransport{}
	}
	if conf.Transport == nil {
		network, err := listen(cfg, conf)
		if err != nil {
			return err
		}
		conf.Transport = network
	}
	var err error
	if c.list, err = memberlist.Create(conf); err != nil {
		return errors.Join(fmt.Errorf("start gossip: %w", err), conf.Transport.Shutdown())
	}
	n := c.list.LocalNode()
	c.addr = net.JoinHostPort(n.Addr.String(), strconv.Itoa(int(n.Port)))
	return nil
}

// exchange runs a full state exchange with the agent at addr, an IP address and port.
func (c *Cluster) exchange(addr string) error {
	_, err := c.list.Join([]string{addr})
	if cause := errors.Unwrap(err); cause != nil {
		return cause // memberlist wraps it in a multi-line list
	}
	return err
}

// JoinError explains why this agent is alone: it lists the entries of Join with their last
// errors. It returns nil if another agent is alive or no attempt has failed yet.
//
// Errors: ErrForbidden (an agent has another key), ErrUnavailable.
func (c *Cluster) JoinError() error { return c.joiner.err() }

// Addr returns the gossip address (host:port) that other agents dial.
func (c *Cluster) Addr() string { return c.addr }

// Members returns all known agents, including this one, sorted by name. The last 1024
// agents that died or left are included with Alive set to false.
func (c *Cluster) Members() []Member { return c.members.list() }

// Changed returns a channel that is closed after the next change to Members. The close is
// delayed until nothing has changed for 100 ms, but by one second at most. Call Changed
// before Members so that no change is missed.
func (c *Cluster) Changed() <-chan struct{} { return c.members.changed() }

// Leave announces a graceful shutdown and waits until the announcement is sent, ctx ends
// or five seconds pass. Call Close afterwards. Leave does nothing if the agent is alone or
// closed.
func (c *Cluster) Leave(ctx context.Context) error {
	timeout := leaveTimeout
	if end, ok := ctx.Deadline(); ok {
		timeout = max(min(timeout, time.Until(end)), time.Millisecond)
	}
	done := make(chan error, 1)
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil
	}
	c.leaving.Go(func() { done <- c.list.Leave(timeout) })
	c.mu.Unlock()
	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("leave gossip: %w", wire.Errorf(wire.CodeTimeout, "%v", err))
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("leave gossip: %w", ctx.Err())
	}
}

// Close stops gossip. Without a prior Leave, other agents see a crash. Members keeps
// returning the last known list.
func (c *Cluster) Close() error {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil
	}
	c.closed = true
	c.mu.Unlock()
	if c.metrics != nil {
		c.registry.Unregister(c.metrics)
	}
	c.stop()
	c.leaving.Wait() // memberlist panics on Leave after Shutdown
	err := c.list.Shutdown()
	c.working.Wait() // after Shutdown, which aborts their exchanges
	return err
}

func (c *Cluster) register() error {
	if c.registry == nil {
		return nil
	}
	alive := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "framedb_gossip_members_alive", Help: "Agents that gossip considers alive, including this one.",
	}, func() float64 { return float64(c.list.NumMembers()) })
	if err := c.registry.Register(alive); err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}
	c.metrics = alive
	return nil
}
