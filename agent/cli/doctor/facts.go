package doctor

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/deploy/sockets"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/lib/findings"
)

const (
	// inspectTimeout limits one request, which takes milliseconds on a healthy network.
	inspectTimeout = 3 * time.Second
	// kubeTimeout limits all requests to the Kubernetes API server together.
	kubeTimeout = 30 * time.Second
	// maxParallel bounds the members that are asked at once.
	maxParallel = 32
)

const kubernetesDriver = "kubernetes"

// facts holds the observations. Each error field says why an observation is missing.
type facts struct {
	unreachableErr error // no agent responded, so the other agent facts are empty
	running        bool  // an agent answers, but may not be ready
	programs       error // why a local agent would not find its Redis programs
	ffmpeg         error // why this machine cannot decode video
	status         wire.Status
	raft           wire.RaftStatus
	nodes          []wire.Node
	nodesErr       error
	findings       []wire.Finding // of the agent
	findingsErr    error

	// isLocal is true if the agent runs on this machine, that is, its socket accepts connections.
	isLocal bool
	members map[wire.NodeName]member // live agents only
	sockets *socketDir               // nil unless here
	memory  *memoryFacts             // nil unless here
	kube    *kubeFacts               // nil with the process driver
	tls     *tlsFacts                // nil without an agent certificate
	network certs.Network            // for connections to agents
}

// tlsFacts describes the agent's TLS files.
type tlsFacts struct {
	err       error         // why the files are unusable
	remaining time.Duration // until the certificate expires
}

// member holds the observations of one agent.
type member struct {
	api          error // nil if the API responds, ready or not
	ready        string
	clock        offset
	gossip, raft error
}

// offset gives lower and upper bounds for how far a clock is ahead of the local one.
type offset struct{ lower, upper time.Duration }

type socketDir struct {
	path string
	mode os.FileMode
	err  error
	dead map[wire.NodeTag]error // links to sockets without a listener
	tags int
}

// kubeFacts holds the responses of the Kubernetes API server.
type kubeFacts struct {
	err             error // why the API server is unreachable
	nodes           []kubernetes.Node
	nodesErr        error
	refused         []string
	operatorMissing string
	operatorErr     error
}

func gatherFacts(ctx context.Context, cfg *Config, c *client.Client) *facts {
	f := &facts{members: map[wire.NodeName]member{}}
	driver := cfg.Driver
	f.inspectTLS(cfg)
	f.inspectFFmpeg(ctx, cfg)
	if f.unreachableErr = c.Ping(ctx); f.unreachableErr == nil {
		f.running = true
		f.status, f.unreachableErr = c.Status(ctx)
	}
	if f.unreachableErr == nil {
		driver = f.status.Driver
		f.inspectAgents(ctx, c, cfg.GossipLabel)
	} else if driver != kubernetesDriver {
		_, _, f.programs = process.Programs(cfg.RedisServer, cfg.RedisSentinel)
	}
	if driver == kubernetesDriver {
		f.kube = queryKubernetes(ctx, cfg)
	}
	return f
}

func (f *facts) inspectFFmpeg(ctx context.Context, cfg *Config) {
	if cfg.CheckFFmpeg == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	f.ffmpeg = cfg.CheckFFmpeg(ctx)
}

func (f *facts) inspectTLS(cfg *Config) {
	if cfg.TLS.CA == "" {
		return
	}
	own, err := certs.Open(cfg.TLS, slog.New(slog.DiscardHandler))
	if f.network.Certs = own; err != nil { // the authority alone is enough to ask agents
		f.network.Certs, _ = certs.Open(certs.Files{CA: cfg.TLS.CA}, slog.New(slog.DiscardHandler))
	}
	if cfg.TLS.Cert != "" {
		f.tls = &tlsFacts{err: err}
		if err == nil {
			f.tls.remaining = time.Until(own.Expires())
		}
	}
}

func (f *facts) inspectAgents(ctx context.Context, c *client.Client, label string) {
	f.raft, _ = c.Raft(ctx) // without it the Raft ports are not probed
	f.nodes, f.nodesErr = c.Nodes(ctx)
	f.isLocal = dial(ctx, "unix", f.status.Socket) == nil
	if f.isLocal {
		f.sockets = inspectSockets(ctx, f.status.SocketDir)
		f.memory = inspectMemory()
	}
	f.findings, f.findingsErr = findings.Fetch(ctx, c, &f.status)
	f.queryMembers(ctx, label)
}

// queryMembers probes all live agents concurrently.
func (f *facts) queryMembers(ctx context.Context, label string) {
	raft := map[wire.NodeName]string{}
	for _, s := range f.raft.Servers {
		raft[s.Name] = s.Address
	}
	var mu sync.Mutex
	var wg errgroup.Group
	wg.SetLimit(maxParallel)
	for _, m := range f.status.Members {
		if !m.Alive {
			continue
		}
		wg.Go(func() error {
			seen := f.queryMember(ctx, &m, raft[m.Name], label)
			mu.Lock()
			defer mu.Unlock()
			f.members[m.Name] = seen
			return nil
		})
	}
	wg.Wait()
}

func (f *facts) queryMember(ctx context.Context, m *wire.Member, raft, label string) member {
	var seen member
	seen.ready, seen.clock, seen.api = f.queryReady(ctx, m.Address)
	if _, port, _ := net.SplitHostPort(m.Gossip); f.isLocal && port != "0" { // a personal agent has neither port
		seen.gossip, seen.raft = probeGossip(ctx, m.Gossip, label), dial(ctx, "tcp", raft)
	}
	return seen
}

// dial checks that addr accepts connections. An empty TCP address is not an error.
func dial(ctx context.Context, network, addr string) error {
	if addr == "" && network != "unix" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return err
	}
	return conn.Close()
}

func probeGossip(ctx context.Context, addr, label string) error {
	if addr == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	return cluster.Probe(ctx, addr, label)
}

// queryReady returns why an agent is not ready ("" if it is) and its clock offset.
func (f *facts) queryReady(ctx context.Context, addr string) (reason string, clock offset, err error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/readyz", nil)
	if err != nil {
		return "", clock, err
	}
	sentAt := time.Now()
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
		return f.network.Dial(ctx, addr)
	}}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return "", clock, err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusBadRequest {
		return "", clock, findings.ErrNeedsTLS
	}
	if clock, err = clockOf(resp.Header.Get("Date"), sentAt, time.Now()); err != nil {
		return "", clock, err
	}
	if resp.StatusCode == http.StatusOK {
		return "", clock, nil
	}
	var failure wire.Failure
	if err := json.NewDecoder(io.LimitReader(resp.Body, wire.MaxBody)).Decode(&failure); err != nil {
		return "", clock, fmt.Errorf("the server at %s is not an agent: %s", addr, resp.Status)
	}
	return failure.Message, clock, nil
}

// clockOf derives the offset from a Date header. The header was written between sentAt and
// receivedAt, and is truncated to whole seconds.
func clockOf(date string, sentAt, receivedAt time.Time) (offset, error) {
	at, err := http.ParseTime(date)
	if err != nil {
		return offset{}, fmt.Errorf("its answer has no valid Date header: %w", err)
	}
	return offset{lower: at.Sub(receivedAt), upper: at.Add(time.Second).Sub(sentAt)}, nil
}

func inspectSockets(ctx context.Context, dir string) *socketDir {
	d := &socketDir{path: dir, dead: map[wire.NodeTag]error{}}
	info, err := os.Stat(dir)
	if err != nil {
		d.err = err
		return d
	}
	d.mode = info.Mode()
	links, err := sockets.Links(dir)
	d.err, d.tags = err, len(links)
	for tag, member := range links {
		if err := dial(ctx, "unix", sockets.Path(dir, member)); err != nil {
			d.dead[tag] = err
		}
	}
	return d
}

func queryKubernetes(ctx context.Context, cfg *Config) *kubeFacts {
	var k kubeFacts
	api, err := kubernetes.NewClient(cfg.Kubeconfig)
	if err != nil {
		k.err = err
		return &k
	}
	ctx, cancel := context.WithTimeout(ctx, kubeTimeout)
	defer cancel()
	if k.refused, k.err = kubernetes.Refused(ctx, api, cfg.Namespace, cfg.StorageNamespace); k.err != nil {
		return &k
	}
	k.nodes, k.nodesErr = kubernetes.Nodes(ctx, api)
	k.operatorMissing, k.operatorErr = kubernetes.OperatorMissing(ctx, api)
	return &k
}
