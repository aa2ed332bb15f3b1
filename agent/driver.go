package agent

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/newest"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/deploy/sqlite"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

func openDriver(ctx context.Context, a *agent) error {
	a.lifecycle.started("locks of folders", a.releaseFolders)

	open := a.openProcesses
	if a.cfg.Driver == config.KubernetesDriver {
		open = a.openKubernetes
	}
	if err := open(ctx); err != nil {
		return err
	}
	a.sentinels = sentinel.New(sentinel.Config{Password: a.password, Authority: a.authority, Logger: a.log})
	a.lifecycle.started("Sentinel connections", func(context.Context) error { return a.sentinels.Close() })
	return nil
}

func (a *agent) processConfig() process.Config {
	return process.Config{
		Dir: a.dir.Join(datadir.ProcessDir), SocketDir: a.cfg.SocketDir, Password: a.password, Node: a.node, Host: a.cfg.Advertise,
		RedisServer: a.cfg.RedisServer, RedisSentinel: a.cfg.RedisSentinel, Forwarder: config.ExtraOf(&a.cfg).Forwarder,
		LazyRedis: a.cfg.RedisServer == "" && a.cfg.RedisSentinel == "", // a wrong setting still fails the start
		BasePort:  a.cfg.RedisPort, BaseSentinelPort: a.cfg.SentinelPort, AnyPort: a.cfg.RedisPort == 0,
		StorageDir: a.dir.Join(datadir.StorageDir), TiDBServer: a.cfg.TiDBServer, MariaDB: a.cfg.MariaDB, BaseStoragePort: a.cfg.StoragePort,
		FoldersDir: a.cfg.BodiesDir, Passwords: a.acceptedPasswords, TLS: a.redisTLS, StopOnClose: a.cfg.StopProcessesOnExit, Logger: a.log,
	}
}

func (a *agent) openProcesses(context.Context) error {
	cfg := a.processConfig()
	cfg.CreateIndex = a.createIndex
	cfg.Records = a.dataRecord
	if config.ExtraOf(&a.cfg).LocalOnly {
		cfg.LoopbackBuckets = a.isOnlyNode
	}

	driver, err := process.New(cfg)
	if err != nil {
		return err
	}
	if err := a.addSQLite(driver); err != nil {
		return err
	}
	a.driver, a.storage, a.processes = driver, a.sqlite, driver
	a.lifecycle.started("process driver", a.sqlite.Close)
	return nil
}

// createIndex implements process.Config.CreateIndex.
func (a *agent) createIndex(name wire.ClusterName) (index uint64, ok bool) {
	row, exists := a.store.View().Cluster(name)
	if !exists {
		return 0, false
	}
	return row.CreateIndex, true
}

// dataRecord implements newest.Records.
func (a *agent) dataRecord(name wire.ClusterName) newest.Record {
	view := a.store.View()
	row, exists := view.Cluster(name)
	if !exists {
		return newest.Record{}
	}
	return newest.RecordOf(row)
}

// isOnlyNode reports whether no other node has registered, so that no other machine needs a bucket's database.
func (a *agent) isOnlyNode() bool {
	return !slices.ContainsFunc(a.store.View().Nodes(), func(n *wire.Node) bool { return n.Name != a.node })
}

// addSQLite sets a.sqlite, which leaves all other databases to servers.
func (a *agent) addSQLite(servers *process.Driver) error {
	dir, err := filepath.Abs(a.cfg.BodiesDir)
	if err != nil {
		return err
	}

	a.sqlite = sqlite.New(servers, sqlite.Config{
		Node: a.node, Dir: dir, Files: &a.sqliteFiles, Password: a.password, Logger: a.log,
		IsPreferred: func() bool { return config.PrefersSQLite(&a.cfg, servers.HasMariaDB()) },
		IsFallback:  config.PrefersSQLite(&a.cfg, false),
		PrefersTiDB: a.cfg.TiDBServer != "" && a.cfg.Driver != config.KubernetesDriver,
		IsShared:    func() bool { return len(a.store.View().Nodes()) > 1 },
		Room: func() (int64, error) {
			disk, err := a.space.Disk(dir)
			return disk.Free - disk.MinFree, err
		},
	})
	return nil
}
