package agent

import (
	"path/filepath"

	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/agent/internal/sqlitedriver"
	"github.com/framedb/framedb/deploy/process"
)

// addSQLite sets a.sqlite, which leaves all other databases to servers.
func (a *agent) addSQLite(servers *process.Driver) error {
	dir, err := filepath.Abs(a.cfg.BodiesDir)
	if err != nil {
		return err
	}

	a.sqlite = sqlitedriver.New(servers, sqlitedriver.Config{
		Node: a.node, Dir: dir, Files: &a.sqliteFiles, Password: a.password, Logger: a.log,
		IsPreferred: func() bool { return config.PrefersSQLite(&a.cfg, servers.HasMariaDB()) },
		PrefersTiDB: a.cfg.TiDBServer != "" && a.cfg.Driver != config.KubernetesDriver,
		IsShared:    func() bool { return len(a.store.View().Nodes()) > 1 },
		Room: func() (int64, error) {
			disk, err := a.space.disk(dir)
			return disk.Free - disk.MinFree, err
		},
	})
	return nil
}
