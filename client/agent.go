package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/caller"
	"github.com/framedb/framedb/internal/lib/deadpeer"
	"github.com/framedb/framedb/internal/lib/feature"
)

// statusPath is the endpoint for an agent's identity and the member list, without the
// instances.
const statusPath = "/v1/status?brief=true"

// agent is one address of an agent. Several addresses may lead to the same node.
type agent struct {
	addr       string // for messages
	base       string // URL prefix of requests
	socket     string // the unix socket path, or ""
	configured bool   // not discovered
	local      bool   // a TCP address of this machine
	// deployment is set for discovered addresses, which another deployment may reuse.
	// Configured addresses are trusted.
	deployment string
	http       *http.Client
	// needsNoToken is agents.needsNoToken for a TCP address, and nil for a socket.
	needsNoToken *atomic.Bool
	// anyFound is agents.anyFound.
	anyFound *atomic.Bool
	// isOlder is the finding of the latest probe: see [agents.current].
	isOlder atomic.Bool

	// The lock of agents guards the remaining fields.

	node      wire.NodeName // "" until known
	listed    time.Time     // last appearance in a member list
	gone      bool          // missing or dead in the latest member list
	responded time.Time     // last response to a probe
	silent    time.Time     // last time a guard found it unresponsive
	failed    time.Time     // last failed call or probe
}

// sameNode reports whether both addresses are known to lead to the same agent.
func (ag *agent) sameNode(other *agent) bool {
	return ag == other || ag.node != "" && ag.node == other.node
}

// parse returns the agent for a URL, a unix:///path or a plain host:port.
func (a *agents) parse(addr string) (*agent, error) {
	if strings.HasPrefix(addr, "unix:///") {
		return a.socketAgent(strings.TrimPrefix(addr, "unix://")), nil
	}
	full := addr
	if !strings.Contains(addr, "://") {
		full = a.scheme + "://" + addr
	}
	u, err := url.Parse(full)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.RawQuery != "" {
		return nil, wire.InField("addr", wire.Errorf(wire.CodeInvalidArgument,
			"%q is not a valid agent address: give http://host:port or unix:///path", addr))
	}
	return &agent{
		addr: full, base: strings.TrimSuffix(full, "/"), local: isLocal(u.Hostname()), http: a.http,
		needsNoToken: &a.needsNoToken, anyFound: &a.anyFound,
	}, nil
}

func (a *agents) socketAgent(path string) *agent {
	transport := newTransport(func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := dialSocket(ctx, path)
		if err == nil && a.token == nil {
			a.needsNoToken.Store(true)
		}
		return conn, err
	})
	return &agent{
		addr: "unix://" + path, base: "http://agent", socket: path, http: a.token.Client(&http.Client{Transport: transport}),
		anyFound: &a.anyFound,
	}
}

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// deadPeerLimit is how long an agent's machine may answer nothing on one connection. The guard does not
// notice that behind a load balancer, where its probe reaches another agent.
const deadPeerLimit = 20 * time.Second

// watched ends each connection of dial whose agent's machine is gone.
func watched(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := dial(ctx, network, addr)
		if err == nil {
			deadpeer.Watch(c, deadPeerLimit)
		}
		return c, err
	}
}

func newTransport(dial dialFunc) *http.Transport {
	return &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 64, IdleConnTimeout: time.Minute, ExpectContinueTimeout: time.Minute}
}

func dial(ctx context.Context, network, addr string) (net.Conn, error) {
	d := net.Dialer{Timeout: contactTimeout}
	return d.DialContext(ctx, network, addr)
}

// isLocal reports whether the host is an address of this machine.
func isLocal(host string) bool {
	ip := net.ParseIP(host)
	if ip == nil {
		return host == "localhost"
	}
	if ip.IsLoopback() {
		return true
	}
	own, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.Equal(ip)
	})
}

var (
	errNoToken   = errors.New("it requires a token, so this program waits for the unix socket of its own agent")
	errSpeaksTLS = errors.New("it speaks TLS, which needs its CA file in " + EnvCACert)
	// errOlderAgent is returned when the agent has an earlier data format than this client.
	errOlderAgent = errors.New("the agent is older than this program")
)

// ready probes the agent. Any error other than a transportError means that the agent is
// running but not ready.
//
// An agent that would refuse the client for lack of a token counts as unreachable.
func (ag *agent) ready(ctx context.Context) error {
	// This comes first, because a concurrent probe of the socket may set needsNoToken meanwhile.
	readyErr := ag.askReady(ctx)
	if isTransport(readyErr) || ag.needsNoToken == nil || !ag.needsNoToken.Load() {
		return readyErr
	}

	switch _, err := ag.status(ctx); {
	case isTransport(err):
		return err
	case errors.Is(err, wire.ErrUnauthorized):
		return &transportError{addr: ag.addr, err: errNoToken}
	}
	return readyErr
}

// askReady is ready without the check of the token.
func (ag *agent) askReady(ctx context.Context) error {
	res, err := ag.get(ctx, "/readyz")
	if err != nil {
		return err
	}
	defer res.Body.Close()

	isOlder := feature.IsOlderAgent(res)
	ag.isOlder.Store(isOlder)
	switch {
	case isOlder:
		return errOlderAgent
	case res.StatusCode >= http.StatusInternalServerError:
		return errorOfResponse(ag, res)
	case res.StatusCode >= http.StatusBadRequest:
		return ag.judgeRefusal(ctx, res)
	}
	ag.anyFound.Store(true)
	io.Copy(io.Discard, io.LimitReader(res.Body, maxErrorBody)) // allows reuse of the connection
	return nil
}

// judgeRefusal returns the result of a probe that got a 4xx. A known agent's address then leads
// to a different server on the client's network.
//
// An unidentified address counts as ready until the client has found an agent, so that the real
// request reports the problem. Afterwards it must serve the status, as a proxy without /readyz does.
func (ag *agent) judgeRefusal(ctx context.Context, res *http.Response) error {
	if refusal, _ := responseError(res); refusal.Code == wire.CodeInvalidArgument && refusal.Field == "addr" {
		return &transportError{addr: ag.addr, err: errSpeaksTLS}
	}

	notAnAgent := &transportError{addr: ag.addr, err: fmt.Errorf("unexpected status %s; the server is not an agent", res.Status)}
	if ag.node != "" {
		return notAnAgent
	}
	if !ag.anyFound.Load() {
		return nil
	}
	if _, err := ag.status(ctx); err != nil {
		return notAnAgent
	}
	return nil
}

// status fetches statusPath without retries.
func (ag *agent) status(ctx context.Context) (wire.Status, error) {
	var s wire.Status
	res, err := ag.get(ctx, statusPath)
	if err != nil {
		return s, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return s, errorOfResponse(ag, res)
	}
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return s, &transportError{addr: ag.addr, err: err}
	}
	return s, json.Unmarshal(body, &s)
}

func (ag *agent) get(ctx context.Context, path string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, ag.base+path, nil)
	if err != nil {
		return nil, err
	}
	res, err := ag.do(req)
	if err != nil {
		return nil, newTransportError(ag.addr, err)
	}
	return res, nil
}

// do sends a request.
func (ag *agent) do(req *http.Request) (*http.Response, error) {
	if ag.deployment != "" {
		req.Header.Set(wire.HeaderDeployment, ag.deployment)
	}
	caller.SetHeader(req)
	return ag.http.Do(req)
}
