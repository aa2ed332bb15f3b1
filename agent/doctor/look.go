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

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/certs"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/deploy/sockets"
	"github.com/framedb/framedb/internal/findings"
)

const (
	// lookTimeout bounds one question; across a healthy network it takes
	// milliseconds.
	lookTimeout = 3 * time.Second
	// kubeTimeout bounds all questions to the API server together.
	kubeTimeout = 30 * time.Second
	// maxLooks bounds the members that are asked at once.
	maxLooks = 32
)

const kubernetesDriver = "kubernetes"

// facts are what was seen. An error beside one says why it was not.
type facts struct {
	unreached   error // no agent answers, and nothing else was asked of it
	running     bool  // an agent answers, but may not be ready
	programs    error // what an agent here would not find
	status      wire.Status
	raft        wire.RaftStatus
	nodes       []wire.Node
	nodesErr    error
	findings    []wire.Finding // of the agent
	findingsErr error

	// here says that this is a node of FrameDB: the agent's socket answers.
	here    bool
	members map[wire.NodeName]member // those that are alive
	sockets *socketDir               // nil: not here
	memory  *memoryFacts             // nil: not here
	kube    *kubeFacts               // nil: another driver
	tls     *tlsFacts                // nil: there is none, or it is no agent's
	network certs.Network            // of the agents
}

// tlsFacts are what is in the agent's files.
type tlsFacts struct {
	err  error         // they cannot be used
	left time.Duration // until the certificate expires
}

// member is what one agent was seen to be like.
type member struct {
	api          error // it does not answer; nil when it does, ready or not
	ready        string
	clock        offset
	gossip, raft error
}

// offset is how far a clock is ahead of this one's, at least and at most.
type offset struct{ least, most time.Duration }

type socketDir struct {
	path string
	mode os.FileMode
	err  error
	dead map[wire.NodeTag]error // links that lead to nobody
	tags int
}

// kubeFacts are what the API server says.
type kubeFacts struct {
	err             error // it could not be asked at all
	nodes           []kubernetes.Node
	nodesErr        error
	refused         []string
	operatorMissing string
	operatorErr     error
}

func look(ctx context.Context, cfg *Config, c *client.Client) *facts {
	f := &facts{members: map[wire.NodeName]member{}}
	driver := cfg.Driver
	f.lookAtTLS(cfg)
	if f.unreached = c.Ping(ctx); f.unreached == nil {
		f.running = true
		f.status, f.unreached = c.Status(ctx)
	}
	if f.unreached == nil {
		driver = f.status.Driver
		f.lookAtAgents(ctx, c, cfg.GossipLabel)
	} else if driver != kubernetesDriver {
		_, _, f.programs = process.Programs(cfg.RedisServer, cfg.RedisSentinel)
	}
	if driver == kubernetesDriver {
		f.kube = askKubernetes(ctx, cfg)
	}
	return f
}

func (f *facts) lookAtTLS(cfg *Config) {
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
			f.tls.left = time.Until(own.Expires())
		}
	}
}

func (f *facts) lookAtAgents(ctx context.Context, c *client.Client, label string) {
	f.raft, _ = c.Raft(ctx) // without it the Raft ports are not probed
	f.nodes, f.nodesErr = c.Nodes(ctx)
	f.here = dial(ctx, "unix", f.status.Socket) == nil
	if f.here {
		f.sockets = lookAtSockets(ctx, f.status.SocketDir)
		f.memory = lookAtMemory()
	}
	f.findings, f.findingsErr = findings.Fetch(ctx, c, &f.status)
	f.askMembers(ctx, label)
}

// askMembers asks all that are alive, side by side.
func (f *facts) askMembers(ctx context.Context, label string) {
	raft := map[wire.NodeName]string{}
	for _, s := range f.raft.Servers {
		raft[s.Name] = s.Address
	}
	var mu sync.Mutex
	var asking sync.WaitGroup
	slots := make(chan struct{}, maxLooks)
	for _, m := range f.status.Members {
		if !m.Alive {
			continue
		}
		asking.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			seen := f.askMember(ctx, &m, raft[m.Name], label)
			mu.Lock()
			defer mu.Unlock()
			f.members[m.Name] = seen
		})
	}
	asking.Wait()
}

func (f *facts) askMember(ctx context.Context, m *wire.Member, raft, label string) member {
	var seen member
	seen.ready, seen.clock, seen.api = f.askReady(ctx, m.Address)
	if f.here {
		seen.gossip, seen.raft = probeGossip(ctx, m.Gossip, label), dial(ctx, "tcp", raft)
	}
	return seen
}

// dial reports whether somebody listens; an address that is not known is no
// reason for complaint.
func dial(ctx context.Context, network, addr string) error {
	if addr == "" && network != "unix" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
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
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	return cluster.Probe(ctx, addr, label)
}

// askReady asks an agent whether it is ready, "" if it is, and for the time.
func (f *facts) askReady(ctx context.Context, addr string) (why string, clock offset, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/readyz", nil)
	if err != nil {
		return "", clock, err
	}
	asked := time.Now()
	way := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
		return f.network.Dial(ctx, addr)
	}}
	resp, err := way.RoundTrip(req)
	if err != nil {
		return "", clock, err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusBadRequest {
		return "", clock, findings.ErrNeedsTLS
	}
	if clock, err = clockOf(resp.Header.Get("Date"), asked, time.Now()); err != nil {
		return "", clock, err
	}
	if resp.StatusCode == http.StatusOK {
		return "", clock, nil
	}
	var failure wire.Failure
	if err := json.NewDecoder(io.LimitReader(resp.Body, wire.MaxBody)).Decode(&failure); err != nil {
		return "", clock, fmt.Errorf("what answers at %s is not an agent: %s", addr, resp.Status)
	}
	return failure.Message, clock, nil
}

// clockOf reads an answer's date, which is in whole seconds: the time that it
// was between question and answer lies within the second behind it.
func clockOf(date string, asked, answered time.Time) (offset, error) {
	at, err := http.ParseTime(date)
	if err != nil {
		return offset{}, fmt.Errorf("its answer has no valid Date header: %w", err)
	}
	return offset{least: at.Sub(answered), most: at.Add(time.Second).Sub(asked)}, nil
}

func lookAtSockets(ctx context.Context, dir string) *socketDir {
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

func askKubernetes(ctx context.Context, cfg *Config) *kubeFacts {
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
