package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/textfile"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

// FrameDB reads and writes frames directly in Redis. It asks an agent only for the cluster
// that serves a source on this node. Its methods correspond to those of the original
// FrameDB client class. It is safe for concurrent use.
//
// # Routing
//
// Routes are cached. They are refreshed when the agent reports a change or a master is
// unreachable, and stay in use while no agent responds. Every call follows failovers (see
// package frames). When a source moves to another cluster, the next call uses the new one.
// Reads and decrements also check the previous cluster for ten minutes, if it is
// reachable.
//
// # Without a route to Redis
//
// If only the agent reaches a cluster, as in a container beside the agent's, calls go through
// the agent. Writes then follow the settings of the source's ingestion, ViewFrames copies, and
// no call looks at a previous cluster. PushSync, reads of keys that are not a frame's, and the
// client that Cluster returns need Redis itself. They fail with an ErrUnavailable that says so.
//
// # Guarantees
//
// A successful write is in the master's memory and in enough replicas; see [frames.PutOptions]. A
// write with an uncertain outcome returns ErrOutcomeUnknown and is never applied twice.
// GetFramesAsync calls back exactly once for each accepted read. Each accepted decrement
// is applied exactly once, or Close reports that it was not.
//
// # Goroutines
//
// One goroutine watches the agent for changes. Each cluster in use has two, plus one per
// Sentinel. Each frames channel has two, and each delete channel has one. Close stops them
// and waits for them.
//
// # Errors
//
// Besides the errors that it documents, any method may return ErrNotFound (the source has
// no mapping), ErrUnavailable (no agent and no cached route, or no master within
// Config.RetryFor) or the context's error.
type FrameDB struct {
	client    *Client
	cfg       Config
	log       *slog.Logger
	password  string
	tags      []wire.NodeTag
	sentinels *sentinel.Client
	views     views
	offers    views // writers have their own connections: their timeouts must not disturb readers

	ctx  context.Context // ends with Close
	stop context.CancelFunc
	// lastCtx ends when Close no longer waits for decrements.
	lastCtx    context.Context
	cancelLast context.CancelFunc
	work       sync.WaitGroup

	mu         sync.Mutex
	closed     bool // new calls are rejected
	routes     map[wire.SourceID]*sourceRoute
	clusters   map[wire.ClusterName]*frames.Cluster // nil at the end of Close
	readers    map[wire.SourceID]*framesChannel
	deleters   map[wire.SourceID]*deleteChannel
	sizes      []string
	serializer OutputSerializer
}

// Open connects to an agent and returns a FrameDB. It fetches the Redis password and the
// local node tags unless cfg provides them.
//
// Errors: ErrUnavailable (no agent), ErrForbidden (the agent does not give this caller the
// password; set Config.Password or FRAMEDB_PASSWORD_FILE), ErrInvalidArgument.
func Open(ctx context.Context, cfg Config) (*FrameDB, error) {
	c, err := New(cfg)
	if err != nil {
		return nil, err
	}
	db, err := open(ctx, c, cfg.withDefaults())
	if err != nil {
		c.Close()
		return nil, fmt.Errorf("open FrameDB: %w", err)
	}
	return db, nil
}

func open(ctx context.Context, c *Client, cfg Config) (*FrameDB, error) {
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	c.authority.Set(status.CA)
	password, err := findPassword(ctx, c, cfg)
	if err != nil {
		return nil, err
	}
	tags, err := findTags(ctx, c, cfg)
	if err != nil {
		return nil, err
	}
	db := &FrameDB{
		client: c, cfg: cfg, log: cfg.Logger, password: password, tags: tags,
		sentinels: sentinel.New(sentinel.Config{Password: password, Authority: c.authority, Logger: cfg.Logger}),
		routes:    map[wire.SourceID]*sourceRoute{},
		clusters:  map[wire.ClusterName]*frames.Cluster{},
		readers:   map[wire.SourceID]*framesChannel{},
		deleters:  map[wire.SourceID]*deleteChannel{},
	}
	db.ctx, db.stop = context.WithCancel(context.Background())
	db.lastCtx, db.cancelLast = context.WithCancel(context.Background())
	db.work.Go(func() { db.follow(status.Index) })
	return db, nil
}

func findPassword(ctx context.Context, c *Client, cfg Config) (string, error) {
	if cfg.Password != "" {
		return cfg.Password, nil
	}
	path := os.Getenv(EnvPasswordFile)
	if path == "" || c.cfg.isPersonal() {
		creds, err := c.login(ctx, "")
		return creds.Password, err
	}
	b, err := textfile.Read(path)
	if err != nil {
		return "", wire.InField(EnvPasswordFile, wire.Errorf(wire.CodeInvalidArgument, "%v", err))
	}
	return strings.TrimSpace(string(b)), nil
}

// findTags returns the configured node tags, or else those of the local agent. Only an
// agent reached through its unix socket counts as local.
func findTags(ctx context.Context, c *Client, cfg Config) ([]wire.NodeTag, error) {
	if len(cfg.NodeTags) > 0 {
		return cfg.NodeTags, nil
	}
	node, err := c.agents.localNode(ctx)
	if err != nil || node == "" {
		return nil, err
	}
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range nodes {
		if n.Name == node && n.Label != "" {
			return append(n.Tags, n.Label), nil
		} else if n.Name == node {
			return n.Tags, nil
		}
	}
	return nil, nil
}

// Client returns the control plane client of db. Closing db closes it too.
func (db *FrameDB) Client() *Client { return db.client }

// Close stops all goroutines and closes all connections. Queued reads are called back with
// ErrUnavailable. Queued decrements get up to Config.RetryFor to be applied; the error
// reports how many were not.
func (db *FrameDB) Close() error {
	db.mu.Lock()
	if db.closed {
		db.mu.Unlock()
		return nil
	}
	db.closed = true
	db.mu.Unlock()
	for _, d := range db.deleters {
		d.queue.close()
	}
	for _, r := range db.readers {
		r.requests.close()
	}
	// Cancel reads now, but give decrements time to finish.
	db.stop()
	late := time.AfterFunc(db.cfg.RetryFor, db.cancelLast)
	db.work.Wait()
	late.Stop()
	db.cancelLast()
	var errs []error
	for source, d := range db.deleters {
		if d.unsent > 0 {
			errs = append(errs, wire.Errorf(wire.CodeUnavailable, "%d decrements of source %q could not be applied", d.unsent, source))
		}
	}
	db.mu.Lock()
	clusters := db.clusters
	db.clusters = nil
	db.mu.Unlock()
	for _, c := range clusters {
		errs = append(errs, c.Close())
	}
	errs = append(errs, db.sentinels.Close())
	db.views.close()
	db.offers.close()
	db.client.Close()
	return errors.Join(errs...)
}

// checkOpen returns an error after Close.
func (db *FrameDB) checkOpen() error {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.closed {
		return errDBClosed()
	}
	return nil
}

func errDBClosed() error { return wire.Errorf(wire.CodeUnavailable, "this FrameDB is closed") }

// Cluster returns the source's cluster and mapping on this node's tag, or else on the
// source's first tag. The returned client follows failovers. If the source moves to
// another cluster, call Cluster again. The client is closed when its cluster is removed or
// db is closed.
func (db *FrameDB) Cluster(ctx context.Context, source wire.SourceID) (*frames.Cluster, wire.Mapping, error) {
	if err := db.checkOpen(); err != nil {
		return nil, wire.Mapping{}, err
	}
	r, err := db.route(ctx, source)
	if err != nil {
		return nil, wire.Mapping{}, err
	}
	best := r.best(db.tags)
	return best.cluster, best.Mapping, nil
}
