package kubernetes

import (
	"context"
	"log/slog"
	"regexp"
	"sync"
	"time"

	"k8s.io/client-go/dynamic"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/redisconf"
)

// Defaults of TiDBLayout.
const (
	DefaultStorageNamespace = "framedb-storage"
	DefaultTiDBVersion      = "v8.5.2"
)

// TiDBLayout holds the settings that all persistent instances share. It must be the same on
// all agents of a deployment.
type TiDBLayout struct {
	// Namespace holds the objects and must exist. The default is framedb-storage.
	Namespace string
	// ClusterDomain is the DNS domain of the Kubernetes cluster; default
	// cluster.local.
	ClusterDomain string
	// Version is the version of PD, TiKV and TiDB. A running database is upgraded one server
	// at a time, and never downgraded, which TiDB does not support. The default is v8.5.2.
	Version string
	// StorageClass is the class of the volumes; empty selects the default class.
	StorageClass string
	// PullSecrets name Secrets of Namespace.
	PullSecrets []string
	// Registry replaces Docker Hub for the images, such as "mirror.example:5000/hub".
	Registry string
}

// TiDBConfig configures a TiDB driver.
type TiDBConfig struct {
	TiDBLayout
	// Client and Dynamic talk to the API server; see NewClient.
	Client  Client
	Dynamic dynamic.Interface
	// Password is the deployment's password, used for databases without their own. Former is
	// the deployment's previous password, which such databases may still have.
	Password, Former string
	// Fleet may be nil. Then no instance gets disruption budgets.
	Fleet  Fleet
	Logger *slog.Logger // nil is silent
}

// TiDB runs persistent instances through TiDB Operator v2.
type TiDB struct {
	cfg       TiDBConfig
	log       *slog.Logger
	databases databases
	operator  operator
	// waitLimit limits the wait for the operator to finish a removal.
	waitLimit time.Duration

	// Canceling ctx stops the watches; running waits for them.
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu       sync.Mutex
	closed   bool                          // guarded by mu
	watching map[wire.NodeTag]*tidbWatches // guarded by mu
	caches   map[wire.FrameDBID]*tidbCache // guarded by mu
}

// tidbCache caches facts about a persistent instance to save requests.
type tidbCache struct {
	lock chan struct{} // a lock: holds one token during a call
	// The remaining fields are guarded by lock.
	tag wire.NodeTag
	// applied is the fingerprint of the objects that were applied last, and versions holds
	// their resulting versions.
	applied  string
	versions map[kind]objectVersion
	// growsTo is the size of TiKV's volumes, until all claims were seen to have it.
	growsTo string
	// budgets is nil until they have been applied.
	budgets *tidbBudgets
	// pdPending says why PD does not have its parameters yet.
	pdPending error
}

var _ deploy.StorageDriver = (*TiDB)(nil)

// NewTiDB validates the configuration and returns a driver. It sends no request.
//
// Errors: ErrInvalidArgument with the field.
func NewTiDB(cfg TiDBConfig) (*TiDB, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if err := redisconf.CheckPassword(cfg.Password); err != nil {
		return nil, wire.InField("password", err)
	}
	if err := cfg.TiDBLayout.Complete(); err != nil {
		return nil, err
	}
	t := &TiDB{
		cfg: cfg, log: cfg.Logger, databases: realDatabases{}, waitLimit: removeTimeout,
		watching: map[wire.NodeTag]*tidbWatches{},
		caches:   map[wire.FrameDBID]*tidbCache{},
	}
	t.operator.api = cfg.Client
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t, nil
}

// tidbVersion matches the versions that TiDB Operator accepts.
var tidbVersion = regexp.MustCompile(`^v?(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)(-[0-9A-Za-z.-]+)?$`)

// tidbRegistry matches a host with an optional port and path. The operator crashes on an
// image name that it cannot parse.
var tidbRegistry = regexp.MustCompile(`^[a-z0-9]+((\.|-+)[a-z0-9]+)*(:\d+)?(/[a-z0-9]+(([._]|-+)[a-z0-9]+)*)*$`)

// maxRegistry leaves room for the rest of an image name, which may have 255 characters.
const maxRegistry = 200

// Complete sets defaults and validates the layout.
//
// Errors: ErrInvalidArgument with the configuration key in Field.
func (l *TiDBLayout) Complete() error {
	orDefault(&l.Namespace, DefaultStorageNamespace)
	orDefault(&l.ClusterDomain, DefaultClusterDomain)
	orDefault(&l.Version, DefaultTiDBVersion)
	if err := wire.FrameDBID(l.Namespace).Validate(); err != nil {
		return wire.InField("storage_namespace", err)
	}
	if !tidbVersion.MatchString(l.Version) {
		return invalid("tidb_version", "%q is not a version: give one such as %s", l.Version, DefaultTiDBVersion)
	}
	if l.Registry != "" && (len(l.Registry) > maxRegistry || !tidbRegistry.MatchString(l.Registry)) {
		return invalid("tidb_registry", "%q is not a registry: give a host and an optional path, such as mirror.example:5000/hub", l.Registry)
	}
	return nil
}

// Close stops the watches. Databases keep running.
func (t *TiDB) Close(context.Context) error {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.cancel()
	t.running.Wait()
	return nil
}

// StorageNodeBound is false: the agent of any node can manage any persistent instance.
func (t *TiDB) StorageNodeBound() bool { return false }

// lock locks a persistent instance, so that one call at a time works on it.
func (t *TiDB) lock(ctx context.Context, id wire.FrameDBID) (k *tidbCache, unlock func(), err error) {
	if err := id.Validate(); err != nil {
		return nil, nil, wire.InField("framedb_id", err)
	}
	t.mu.Lock()
	k = t.caches[id]
	if k == nil {
		k = &tidbCache{lock: make(chan struct{}, 1)}
		t.caches[id] = k
	}
	t.mu.Unlock()
	select {
	case k.lock <- struct{}{}:
		return k, func() { <-k.lock }, nil
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
}
