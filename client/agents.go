package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/agentaddr"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/internal/lib/personal"
	"github.com/framedb/framedb/internal/lib/token"
)

const (
	// refreshInterval is how often a client in use chooses its agent and fetches the member list.
	// Failures are remembered for the same time, so a client takes this long to return to a
	// local agent that has restarted.
	refreshInterval = 30 * time.Second
	// minRefreshInterval replaces refreshInterval after a failed refresh.
	minRefreshInterval = 5 * time.Second
	// memberTTL is how long an unlisted member is remembered, because the list of an
	// agent that has just started is incomplete.
	memberTTL = 10 * time.Minute
	// maxHops bounds the agents that a call tries without a pause.
	maxHops = 3
)

// agents tracks the known agents and chooses the one that calls use.
type agents struct {
	http       *http.Client // for all TCP addresses
	ownHTTP    bool         // http is not the user's client
	scheme     string       // for addresses without one
	token      *token.File
	timeout    time.Duration
	discover   bool
	configured []*agent
	home       personal.Home // empty unless the client uses the personal agent
	// needsNoToken is set once a client without a token has connected to a unix socket, even if
	// a busy agent has not answered there yet. Other addresses may still require a token.
	needsNoToken atomic.Bool
	// anyFound is set once an agent has been ready. From then on, the client waits for an agent
	// instead of reporting the refusal of some other address.
	anyFound atomic.Bool
	// own is the unix socket that has last served the client, or nil.
	own atomic.Pointer[agent]

	// mu guards the remaining fields. It is a channel because a probe may hold it for a
	// second, and waiting callers must be able to cancel.
	mu        chan struct{}
	socket    *agent   // the unix socket of a local agent that was reached over TCP
	members   []*agent // discovered addresses
	leader    wire.NodeName
	active    *agent // nil if the next call must choose
	refreshAt time.Time
}

func newAgents(cfg Config) (a *agents, err error) {
	a = &agents{http: cfg.HTTPClient, scheme: "http", timeout: cfg.Timeout, discover: !cfg.AddrsOnly, mu: make(chan struct{}, 1)}
	if cfg.isPersonal() {
		return a, a.usePersonal(cfg)
	}
	if a.http == nil {
		transport := newTransport(watched(dial))
		if ca := cmp.Or(cfg.CAFile, os.Getenv(EnvCACert)); ca != "" {
			a.scheme = "https"
			dialTLS, err := certs.DialTLS(ca, contactTimeout, cfg.Logger)
			if err != nil {
				return nil, err
			}
			transport.DialTLSContext = watched(dialTLS)
		}
		a.ownHTTP, a.http = true, &http.Client{Transport: transport}
	}
	addrs, inAddress, err := agentaddr.Split(cfg.addresses())
	if err != nil {
		return nil, err
	}
	if inAddress != "" {
		a.token = token.Fixed(inAddress)
	} else if a.token, err = token.Open(cmp.Or(cfg.TokenFile, os.Getenv(EnvTokenFile))); err != nil {
		return nil, wire.InField(EnvTokenFile, err)
	}
	a.http = a.token.Client(a.http)
	for _, addr := range addrs {
		c, err := a.parse(addr)
		if err != nil {
			return nil, err
		}
		c.configured = true
		a.configured = append(a.configured, c)
	}
	return a, nil
}

func (a *agents) lock(ctx context.Context) error {
	select {
	case a.mu <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (a *agents) unlock() { <-a.mu }

func (a *agents) close() {
	a.mu <- struct{}{}
	defer a.unlock()
	for _, c := range a.rankedLocked() {
		if c.socket != "" || a.ownHTTP {
			c.http.CloseIdleConnections()
		}
	}
}

// current returns the agent for the next call, as choose does. It refuses an older agent, which
// would ignore what it does not know, and so could report success for another thing than was asked.
func (a *agents) current(ctx context.Context) (*agent, error) {
	chosen, err := a.choose(ctx)
	if err != nil || !chosen.isOlder.Load() {
		return chosen, err
	}

	remedy := "upgrade the agents before the programs"
	if a.home != "" {
		remedy = "end it with `framedb agent stop`, and the next call starts the new version"
	}
	return nil, fmt.Errorf("%w: %w", errOlderAgent, wire.Errorf(wire.CodeConflict, "%s lacks data format %d: %s", chosen.addr, feature.Format, remedy))
}

// choose returns an agent of any version, or a transportError if none responds. If no
// agent is ready, it prefers an agent that reports why it is not ready, and otherwise
// keeps the active agent. It asks an older agent again each time, to notice its upgrade.
func (a *agents) choose(ctx context.Context) (*agent, error) {
	if err := a.lock(ctx); err != nil {
		return nil, err
	}
	defer a.unlock()
	if a.active != nil && time.Now().Before(a.refreshAt) && !a.active.isOlder.Load() {
		return a.active, nil
	}
	if err := a.startPersonalLocked(ctx); err != nil {
		return nil, err
	}
	for range 2 { // the member list may reveal a better agent
		found, err := a.probeLocked(ctx, a.rankedLocked())
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if a.active = cmp.Or(found, a.active); a.active == nil {
			return nil, a.withAddresses(err)
		}
		if err == nil {
			a.active.failed = time.Time{}
		}
		a.refreshLocked(ctx)
		if err != nil || a.rankedLocked()[0] == a.active {
			break
		}
	}
	return a.active, nil
}

// activeSocket returns the unix socket that calls use. It returns "" if there is none, and
// during a search for an agent.
func (a *agents) activeSocket() string {
	select {
	case a.mu <- struct{}{}:
		defer a.unlock()
		if a.active != nil {
			return a.active.socket
		}
	default:
	}
	return ""
}

// withAddresses makes a transportError name all configured addresses.
func (a *agents) withAddresses(err error) error {
	if t, ok := errors.AsType[*transportError](err); ok {
		for _, c := range a.configured {
			if c.addr != t.addr {
				t.others = append(t.others, c.addr)
			}
		}
	}
	return err
}

// refreshLocked fetches the member list from the active agent. If that agent is local, the
// client switches to the agent's unix socket, which is faster and serves credentials.
func (a *agents) refreshLocked(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, contactTimeout)
	defer cancel()
	s, err := a.active.status(ctx)
	if err != nil {
		a.refreshAt = time.Now().Add(minRefreshInterval)
		return
	}
	a.refreshAt, a.active.node, a.leader = time.Now().Add(refreshInterval), s.Node, s.Leader
	defer func() {
		if a.active.socket != "" {
			a.own.Store(a.active)
		}
	}()
	if a.discover {
		a.mergeMembersLocked(s)
	}
	if !a.active.local || s.Socket == "" {
		return
	}
	socket := a.socketAgent(s.Socket)
	socket.node, socket.deployment = s.Node, s.Deployment
	socket.isOlder.Store(a.active.isOlder.Load())
	unused := socket
	if same, err := socket.status(ctx); err == nil && same.Node == s.Node && same.StartedAt.Equal(s.StartedAt) {
		unused, a.socket, a.active = a.socket, socket, socket
	}
	if unused != nil {
		unused.http.CloseIdleConnections()
	}
}

// mergeMembersLocked updates the discovered addresses. It shuffles them, so that the
// clients of a dead agent spread over the others.
func (a *agents) mergeMembersLocked(s wire.Status) {
	now, scheme := time.Now(), a.scheme
	if strings.HasPrefix(a.active.base, "https:") {
		scheme = "https"
	}
	for _, c := range a.members {
		c.gone = true
	}
	for _, m := range s.Members {
		if c, err := a.memberLocked(scheme+"://"+m.Address, s.Deployment); err == nil {
			c.node, c.gone, c.listed = m.Name, !m.Alive, now
		}
	}
	a.members = slices.DeleteFunc(a.members, func(c *agent) bool {
		return now.Sub(c.listed) > memberTTL || s.Deployment != "" && c.deployment != s.Deployment
	})
	rand.Shuffle(len(a.members), func(i, j int) { a.members[i], a.members[j] = a.members[j], a.members[i] })
}

// memberLocked finds or adds the deployment's agent at a URL.
func (a *agents) memberLocked(base, deployment string) (*agent, error) {
	for _, c := range slices.Concat(a.configured, a.members) {
		if c.base == base && (c.configured || c.deployment == deployment) {
			return c, nil
		}
	}
	c, err := a.parse(base)
	if err == nil {
		c.deployment = deployment
		a.members = append(a.members, c)
	}
	return c, err
}

// rankedLocked returns all addresses, best first. Those that failed recently come last,
// oldest failure first.
func (a *agents) rankedLocked() []*agent {
	all := slices.Concat(a.configured, a.members)
	if a.socket != nil {
		all = slices.Insert(all, 0, a.socket)
	}
	now := time.Now()
	sinceFailure := func(c *agent) time.Duration { return min(now.Sub(c.failed), refreshInterval) }
	slices.SortStableFunc(all, func(x, y *agent) int {
		return cmp.Or(cmp.Compare(sinceFailure(y), sinceFailure(x)), cmp.Compare(a.rankLocked(x), a.rankLocked(y)))
	})
	return all
}

// rankLocked returns the position of the first preference that c meets.
func (a *agents) rankLocked(c *agent) int {
	active := c == a.active
	return slices.Index([]bool{
		c.socket != "" && active,
		c.socket != "",
		c.local && active,
		c.local,
		active,
		!c.gone && c.node != "" && c.node == a.leader,
		!c.gone && c.configured,
		!c.gone,
		true,
	}, true)
}

// markFailed records that a call failed at an agent, so that the next call chooses another.
// With a nil err, it only forces a refresh. It returns how many attempts may follow
// each other without a pause.
func (a *agents) markFailed(ctx context.Context, from *agent, err error) (tries int) {
	if a.lock(ctx) != nil {
		return 1
	}
	defer a.unlock()
	if err == nil {
		a.refreshAt = time.Time{}
		return 1
	}
	if a.active == from {
		a.active = nil
	}
	from.failed = time.Now()
	switch {
	case errors.Is(err, wire.ErrOverloaded):
		return 1 // an immediate retry elsewhere would add to the load
	case isTransport(err):
		return min(len(a.rankedLocked()), maxHops) // another address of the same agent may work
	}
	a.failNodeLocked(from)
	return min(countNodes(a.rankedLocked()), maxHops)
}

// failNodeLocked records a failure for all addresses of an agent.
func (a *agents) failNodeLocked(failed *agent) {
	for _, c := range a.rankedLocked() {
		if c.sameNode(failed) {
			c.failed = time.Now()
		}
	}
}

// countNodes counts distinct agents. Each unidentified address counts as one.
func countNodes(all []*agent) (n int) {
	seen := map[wire.NodeName]bool{}
	for _, c := range all {
		if c.node == "" || !seen[c.node] {
			n++
		}
		seen[c.node] = true
	}
	return n
}

// localNode returns the active agent's node if calls use its unix socket, or else "".
func (a *agents) localNode(ctx context.Context) (wire.NodeName, error) {
	c, err := a.current(ctx)
	if err != nil || c.socket == "" {
		return "", err
	}
	if err := a.lock(ctx); err != nil {
		return "", err
	}
	defer a.unlock()
	return c.node, nil
}
