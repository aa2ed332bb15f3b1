package agent

import (
	"context"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/deploy/process"
)

// specs implements control.Specs.
type specs struct{ agent *agent }

func (s specs) Check(spec *wire.ClusterSpec) error {
	if driver := s.agent.driver.Name(); driver != config.KubernetesDriver && !spec.Kubernetes.IsZero() {
		return wire.InField("kubernetes", wire.Errorf(wire.CodeInvalidArgument, "this deployment uses the %s driver, which runs no pods: omit this field", driver))
	}
	if _, err := s.agent.redisTLS.Bundle(); spec.TLS && err != nil {
		return err
	}
	if err := s.checkRedis(); err != nil {
		return err
	}
	return kubernetes.CheckSpec(spec)
}

func (s specs) CheckName(ctx context.Context, name wire.ClusterName, spec *wire.ClusterSpec) error {
	if driver, ok := s.agent.driver.(*kubernetes.Driver); ok {
		return driver.CheckName(ctx, name, spec)
	}
	return nil
}

// checkRedis refuses the first cluster of a single agent that has no Redis. Among several agents, another
// may run it, and the cluster's status names what its node lacks.
func (s specs) checkRedis() error {
	cfg, view := &s.agent.cfg, s.agent.store.View()
	if cfg.Driver != config.ProcessDriver || len(view.Nodes()) > 1 || len(view.Clusters()) > 0 {
		return nil
	}

	_, _, err := process.Programs(cfg.RedisServer, cfg.RedisSentinel)
	return err
}

func (s specs) checkStorage(old, spec *wire.StorageSpec) error {
	if err := kubernetes.CheckStorageSpec(s.agent.driver.Name(), old, spec); err != nil || old != nil {
		return err
	}
	return s.checkDatabase(spec)
}

// checkDatabase is like checkRedis, for a new persistent instance.
func (s specs) checkDatabase(spec *wire.StorageSpec) error {
	a := s.agent
	if a.cfg.Driver != config.ProcessDriver || len(a.store.View().Nodes()) > 1 || spec.External != nil {
		return nil
	}

	mayUseSQLite := spec.Layout().IsBucket() && len(spec.Parameters.TiDB) == 0
	if mayUseSQLite && config.PrefersSQLite(&a.cfg, a.sqlite.HasMariaDB()) {
		return nil
	}
	return a.sqlite.CheckDatabase(spec.Parameters)
}
