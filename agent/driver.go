package agent

import (
	"context"

	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/agent/internal/datadir"
	"github.com/framedb/framedb/client/sentinel"
	"github.com/framedb/framedb/deploy/process"
)

func (a *agent) openDriver(ctx context.Context) error {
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
		BasePort: a.cfg.RedisPort, BaseSentinelPort: a.cfg.SentinelPort, AnyPort: a.cfg.RedisPort == 0,
		StorageDir: a.dir.Join(datadir.StorageDir), TiDBServer: a.cfg.TiDBServer, MariaDB: a.cfg.MariaDB, BaseStoragePort: a.cfg.StoragePort,
		FoldersDir: a.cfg.BodiesDir, Passwords: a.acceptedPasswords, TLS: a.redisTLS, StopOnClose: a.cfg.StopProcessesOnExit, Logger: a.log,
	}
}

func (a *agent) openProcesses(context.Context) error {
	driver, err := process.New(a.processConfig())
	if err != nil {
		return err
	}
	if err := a.addSQLite(driver); err != nil {
		return err
	}
	a.driver, a.storage = driver, a.sqlite
	a.lifecycle.started("process driver", a.sqlite.Close)
	return nil
}
