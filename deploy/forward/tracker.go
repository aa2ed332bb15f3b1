package forward

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

// checkInterval bounds how long connections stay with a master that Sentinel has
// replaced. Without connections the Sentinels are not asked.
const checkInterval = 250 * time.Millisecond

// idleCheckInterval is how often a forwarder without connections reads its file.
const idleCheckInterval = 2 * time.Second

// Config describes a cluster. Its file is read before each lookup, so members
// and password can change without a restart.
type Config struct {
	Password  string          `json:"password"`
	Members   []wire.Endpoint `json:"members"`
	Sentinels []wire.Endpoint `json:"sentinels"`
	// TLS and CA say how the forwarder queries the servers. The TLS of its clients passes
	// through it.
	TLS wire.TLSState `json:"tls,omitempty"`
	CA  string        `json:"ca,omitempty"`
	// Cluster keeps the forwarder from servers of another cluster that have inherited these addresses.
	Cluster wire.ClusterName `json:"cluster,omitempty"`
}

// master represents one member's period as the master.
type master struct {
	wire.Endpoint
	current context.Context // canceled when this master is replaced or the forwarder stops
	replace context.CancelFunc
}

// tracker looks up the master for all connections.
type tracker struct {
	path     string
	log      *slog.Logger
	clients  atomic.Int64 // open connections
	requests chan chan *master

	// Only the run goroutine accesses these fields.
	cfg    Config
	client *sentinel.Client
	last   *master
}

func newTracker(path string, log *slog.Logger) (*tracker, error) {
	t := &tracker{path: path, log: log, requests: make(chan chan *master)}
	return t, t.reload()
}

// find returns the master, or nil if there is none now. The answer is never
// cached: a client often connects because the former master has just dropped it.
func (t *tracker) find(ctx context.Context) *master {
	answer := make(chan *master, 1)
	select {
	case t.requests <- answer:
		return <-answer
	case <-ctx.Done():
		return nil
	}
}

// run answers find until ctx ends or the cluster is gone.
func (t *tracker) run(ctx context.Context) {
	defer func() { t.client.Close() }()
	for {
		pause := checkInterval
		if t.clients.Load() == 0 {
			pause = idleCheckInterval
		}
		var waiting []chan *master
		select {
		case first := <-t.requests:
			waiting = append(t.pending(), first)
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		deleted := errors.Is(t.reload(), fs.ErrNotExist)
		if !deleted && t.clients.Load() == 0 {
			continue
		}
		now := t.lookUp(ctx)
		for _, answer := range waiting {
			answer <- now
		}
		if deleted && now == nil {
			t.log.Info("stopping: the configuration file was deleted and the cluster has no master")
			return
		}
	}
}

// pending collects the waiting requests, so that one lookup answers them all.
func (t *tracker) pending() (all []chan *master) {
	for {
		select {
		case answer := <-t.requests:
			all = append(all, answer)
		default:
			return all
		}
	}
}

// reload reads the file. After an error the previous configuration stays in use.
func (t *tracker) reload() error {
	text, err := os.ReadFile(t.path)
	if err != nil {
		return err
	}
	var cfg Config
	if err := json.Unmarshal(text, &cfg); err != nil {
		return fmt.Errorf("read %s: %w", t.path, err)
	}
	if t.client != nil && (cfg.Password != t.cfg.Password || cfg.CA != t.cfg.CA) {
		t.client.Close()
		t.client = nil
	}
	if t.client == nil {
		authority := redisdial.NewAuthority(0, func(context.Context) (string, error) { return cfg.CA, nil })
		t.client = sentinel.New(sentinel.Config{Password: cfg.Password, Authority: authority})
	}
	t.cfg, t.client = cfg, t.client.Using(cfg.TLS).Of(cfg.Cluster)
	return nil
}

// lookUp returns the master, or nil. Connections to the previous master are closed only
// when a different master is found, never because a lookup failed.
func (t *tracker) lookUp(ctx context.Context) *master {
	at, err := t.client.Master(ctx, t.cfg.Sentinels)
	if err != nil {
		at = t.withoutSentinels(ctx)
	}
	if !slices.Contains(t.cfg.Members, at) {
		return nil
	}
	if t.last != nil {
		if t.last.Endpoint == at {
			return t.last
		}
		t.last.replace()
	}
	t.log.Info("forwarding", "master", address(at))
	t.last = &master{Endpoint: at}
	t.last.current, t.last.replace = context.WithCancel(ctx)
	return t.last
}

// withoutSentinels returns the only member that says it is master, provided that no
// Sentinel answers. Otherwise it returns the zero Endpoint.
func (t *tracker) withoutSentinels(ctx context.Context) wire.Endpoint {
	if slices.ContainsFunc(t.client.Ask(ctx, t.cfg.Sentinels), func(r sentinel.Report) bool { return r.Err == nil }) {
		return wire.Endpoint{}
	}
	masters := slices.DeleteFunc(slices.Clone(t.cfg.Members), func(member wire.Endpoint) bool {
		role, err := t.client.Role(ctx, member)
		return err != nil || role != wire.RoleMaster
	})
	if len(masters) != 1 {
		return wire.Endpoint{}
	}
	return masters[0]
}
