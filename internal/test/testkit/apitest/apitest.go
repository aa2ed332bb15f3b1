// Package apitest serves an agent's real REST API on a unix socket and on TCP. It has no
// Raft and no actors, so tests register the servers that they start.
//
//	a := apitest.Start(t)
//	db := a.Persistent("corpus", mysqltest.Start(t))
//	a.Cluster("mem", redistest.StartCluster(t, 2))
//	c := a.Client()
//
// The agent's node is n1, and its password is redistest.Password.
package apitest

import (
	"context"
	"database/sql"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/s3store"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/internal/persistent/objectcache"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/internal/routing/pool"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// noopAgent stands in for the actors and for Raft.
type noopAgent struct{}

func (noopAgent) Synchronize(context.Context, bool) ([]wire.ClusterName, error) { return nil, nil }
func (noopAgent) SynchronizeCluster(context.Context, wire.ClusterName) error    { return nil }
func (noopAgent) Failover(context.Context, wire.ClusterName, wire.FrameDBID) error {
	return nil
}
func (noopAgent) Degraded() []string                                      { return nil }
func (noopAgent) RaftStatus() wire.RaftStatus                             { return wire.RaftStatus{} }
func (noopAgent) TransferLeadership(context.Context, wire.NodeName) error { return nil }
func (noopAgent) Forget(context.Context, wire.NodeName) error             { return nil }

// API is one agent's REST API.
type API struct {
	// Socket is the agent's unix socket, which also serves credentials.
	Socket string
	// URL is the agent's TCP address.
	URL string
	// S3URL is the agent's S3 endpoint.
	S3URL string

	// Buckets keeps the files of buckets in a temporary folder.
	Buckets *buckets.Service
	// CacheDir is the folder of the node's cache of objects.
	CacheDir string

	t     testing.TB
	store *storetest.Store
}

// Start serves until the test ends.
func Start(t testing.TB) *API { return StartWith(t, func(*httpapi.Config) {}) }

// StartRemote imitates an agent on another machine. It hides its socket from TCP clients, so
// they get no password.
func StartRemote(t testing.TB) *API {
	return StartWith(t, func(cfg *httpapi.Config) { cfg.Socket = "" })
}

// StartWith is like Start, and lets configure change the server's configuration.
func StartWith(t testing.TB, configure func(*httpapi.Config)) *API {
	t.Helper()
	return StartWithStores(t, nil, configure)
}

// StartWithStores is like StartWith, for an agent with the setting stores. That agent has no
// cache, which would answer each read in the place of the store.
func StartWithStores(t testing.TB, stores *s3store.Clients, configure func(*httpapi.Config)) *API {
	t.Helper()
	return start(t, stores, nil, stores == nil, configure)
}

// StartWithCachedStores is like StartWithStores, for an agent that has a cache.
func StartWithCachedStores(t testing.TB, stores *s3store.Clients) *API {
	t.Helper()
	return start(t, stores, nil, true, func(*httpapi.Config) {})
}

// StartWithOrigin is like Start, for an agent whose setting origins has this entry in S3.
func StartWithOrigin(t testing.TB, origin s3client.Target) *API {
	t.Helper()
	return start(t, nil, []s3client.Target{origin}, true, func(*httpapi.Config) {})
}

func start(t testing.TB, stores *s3store.Clients, s3Origins []s3client.Target, hasCache bool, configure func(*httpapi.Config)) *API {
	t.Helper()
	dir, err := os.MkdirTemp("", "f") // socket paths must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	a := &API{t: t, store: storetest.New(), Socket: filepath.Join(dir, "agent.sock")}
	sentinels := sentinel.New(sentinel.Config{Password: redistest.Password})
	a.CacheDir = t.TempDir()
	cache, err := objectcache.Load(objectcache.Config{Dir: a.CacheDir, Limit: objectcache.Automatic})
	if err != nil {
		t.Fatal(err)
	}
	if !hasCache {
		cache = nil
	}
	origins, err := links.NewOrigins(links.OriginsConfig{Directories: []string{os.TempDir()}, S3: s3Origins})
	if err != nil {
		t.Fatal(err)
	}
	var objects *pool.Pool
	a.Buckets = buckets.New(buckets.Config{
		Cache: cache, Node: "n1", Dir: t.TempDir(), View: a.store.View, Stores: stores, Origins: origins,
		Catalogs: func(ctx context.Context, id wire.FrameDBID, f func(bodies.Catalog) error) error {
			return objects.WithCatalog(ctx, id, f)
		},
	})
	objects = pool.New(pool.Config{
		Locator:   httpapi.Locator{Node: "n1", Password: redistest.Password, View: a.store.View},
		BucketOf:  a.Buckets.BucketOf,
		Embedded:  buckettest.Embedded,
		Sentinels: sentinels,
	})
	metrics := prometheus.NewRegistry()
	cfg := httpapi.Config{
		Node: "n1", Socket: a.Socket, StartedAt: time.Unix(1_700_000_000, 0), Password: redistest.Password,
		Store: a.store, Raft: noopAgent{}, Sync: noopAgent{}, Sentinels: sentinels, Objects: objects,
		Members: func() []wire.Member { return nil }, Ready: func() error { return nil },
		Logger: slog.New(slog.DiscardHandler), Gatherer: metrics, Registerer: metrics,
		Buckets: a.Buckets,
	}
	configure(&cfg)
	server, err := httpapi.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	serving := a.listen(server)
	t.Cleanup(func() {
		server.Shutdown(context.Background())
		serving.Wait()
		a.Buckets.Close()
		objects.Close()
		sentinels.Close()
	})
	a.Propose(state.RegisterNode{Node: wire.Node{Name: "n1", Tags: []wire.NodeTag{"node-1"}}})
	return a
}

func (a *API) listen(server *httpapi.Server) *sync.WaitGroup {
	a.t.Helper()
	unix, err := httpapi.ListenUnix(a.Socket)
	if err != nil {
		a.t.Fatal(err)
	}
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		a.t.Fatal(err)
	}
	s3, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		a.t.Fatal(err)
	}
	a.URL, a.S3URL = "http://"+tcp.Addr().String(), "http://"+s3.Addr().String()
	var serving sync.WaitGroup
	serving.Go(func() { server.ServeS3(s3) })
	for _, l := range []net.Listener{unix, tcp} {
		serving.Go(func() { server.Serve(l) })
	}
	return &serving
}

// Propose applies a command, which has to succeed.
func (a *API) Propose(cmd state.Command) {
	a.t.Helper()
	a.store.Must(a.t, cmd)
}

// Persistent registers a persistent instance with a new, empty database, and returns that
// database.
func (a *API) Persistent(id wire.FrameDBID, s *mysqltest.Server) *sql.DB {
	a.t.Helper()
	dsn := s.Database()
	cfg, err := mysql.ParseDSN(dsn)
	if err != nil {
		a.t.Fatal(err)
	}
	a.Propose(state.CreateStorage{ID: id, Spec: wire.StorageSpec{
		NodeTag: "node-1", External: &wire.ExternalStorage{Address: address(s), Database: cfg.DBName},
	}})
	a.SetStorageAddress(id, s)
	db, err := sql.Open("mysql", dsn)
	if err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() { db.Close() })
	return db
}

// SetStorageAddress records the address of a persistent instance.
func (a *API) SetStorageAddress(id wire.FrameDBID, s *mysqltest.Server) {
	a.t.Helper()
	a.reportReady(id, "mysql://"+address(s), s.Socket)
}

func (a *API) reportReady(id wire.FrameDBID, url, socket string) {
	a.t.Helper()
	row, _ := a.store.View().Persistent(id)
	a.Propose(state.ReportStorage{ID: id, Status: wire.StorageStatus{
		Owner: row.Status.Owner, OwnerEpoch: row.Status.OwnerEpoch,
		Phase: wire.PhaseReady, ObservedGeneration: 1, URL: url, Node: "n1", Socket: socket,
	}})
}

func address(s *mysqltest.Server) string { return net.JoinHostPort(s.Host, strconv.Itoa(s.Port)) }

// Cluster registers a running cluster.
func (a *API) Cluster(name wire.ClusterName, c *redistest.Cluster) {
	a.t.Helper()
	members := c.Members(name)
	for i := range members {
		members[i].Node = "n1"
	}
	a.Propose(state.CreateClusters{Names: []wire.ClusterName{name}, Spec: wire.ClusterSpec{NodeTag: "node-1", Replicas: len(members), Quorum: 1}})
	a.Propose(state.ReportCluster{Name: name, Instances: members, Status: wire.ClusterStatus{Phase: wire.PhaseReady, ObservedGeneration: 1}})
}

// Client is a client over the agent's socket.
func (a *API) Client() *client.Client {
	a.t.Helper()
	c, err := client.New(client.Config{Addrs: []string{"unix://" + a.Socket}})
	if err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(c.Close)
	return c
}
