package process

import (
	"context"
	"fmt"
	"path/filepath"
	"reflect"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// prepare creates the files that must exist before any server starts. For a new cluster it
// writes the Sentinels' files before the "born" mark, so a marked cluster always has a
// record of its master.
func (a *clusterApply) prepare(ctx context.Context) error {
	a.fresh = !a.c.hasStarted()
	if err := a.writeSpec(); err != nil {
		return err
	}
	for _, m := range a.c.members {
		if err := a.restore(m); err != nil {
			return fmt.Errorf("restore the files of %s: %w", m.id, err)
		}
	}
	for ordinal := range a.spec.Replicas {
		if err := a.prepareMember(ctx, ordinal); err != nil {
			return fmt.Errorf("prepare %s: %w", a.c.name.Member(ordinal), err)
		}
	}
	if a.fresh {
		if err := a.writeFirstSentinels(); err != nil {
			return err
		}
	}
	if a.c.marked {
		return nil
	}
	return writeFile(filepath.Join(a.c.dir, startedMarkName), nil)
}

func (a *clusterApply) writeSpec() error {
	if a.c.hasSpec && reflect.DeepEqual(a.c.spec, a.spec) {
		return nil
	}
	if err := makeDir(a.c.dir, 0o700); err != nil {
		return err
	}
	return writeJSON(filepath.Join(a.c.dir, specName), a.spec)
}

// restore rewrites a member's lost files from what its processes show.
func (a *clusterApply) restore(m *member) error {
	if m.reconstructed {
		a.log.Warn("rewriting the lost files of a member", "member", m.id, "redis", m.file.RedisPort, "sentinel", m.file.SentinelPort)
		if err := makeDir(m.dir, 0o700); err != nil {
			return err
		}
	}
	if m.reconstructed && m.file.Started {
		if err := writeJSON(filepath.Join(m.dir, memberName), m.file); err != nil {
			return err
		}
	}
	for _, s := range []server{m.redis(a.Driver), m.sentinel()} {
		id, running, err := a.checkServer(a.lock, s)
		if err != nil {
			return err
		}
		var noted identity
		if !running || readJSON(s.pidFile(), &noted) == nil && noted == id {
			continue
		}
		a.log.Info("adopted a process without a pid file", "kind", s.kind, "pid", id.PID, "address", address(s.Endpoint))
		if err := writeJSON(s.pidFile(), id); err != nil {
			return err
		}
	}
	return nil
}

// prepareMember assigns a member's ports. They are permanent once other servers know them.
// Until then, a port that another program has taken is replaced.
func (a *clusterApply) prepareMember(ctx context.Context, ordinal int) error {
	m := a.c.member(ordinal)
	if m != nil && (m.file.Started || !a.fresh && !m.reconstructed && ordinal == 0) {
		return nil
	}
	if m == nil {
		m = &member{id: a.c.name.Member(ordinal), ordinal: ordinal, dir: a.c.memberDir(ordinal)}
		if err := makeDir(m.dir, 0o700); err != nil {
			return err
		}
		a.c.insert(m)
	}
	before := m.file
	if !m.reconstructed {
		m.file.Host = a.cfg.Host
	}
	if m.reconstructed && m.file.RedisPort == 0 && len(a.c.members) == 1 {
		m.file.RedisPort = a.claimedPort(ctx, m)
	}
	if err := a.ensurePort(ctx, a.cfg.Host, m.redis(a.Driver), &m.file.RedisPort, a.cfg.BasePort); err != nil {
		return err
	}
	if err := a.ensurePort(ctx, a.cfg.Host, m.sentinel(), &m.file.SentinelPort, a.cfg.BaseSentinelPort); err != nil {
		return err
	}
	if m.file == before {
		return nil
	}
	return writeJSON(filepath.Join(m.dir, memberName), m.file)
}

// claimedPort returns the port at which the Sentinel expects the Redis of a single-member
// cluster that lost its directory, or 0 if unknown. It must not be used for larger
// clusters: the empty member could start as master and wipe the others.
func (a *clusterApply) claimedPort(ctx context.Context, m *member) int {
	newest, ok := deploy.NewestMaster(a.Driver.claims(ctx, []wire.Endpoint{m.sentinel().Endpoint}))
	if !ok || newest.Master.Host != m.file.Host {
		return 0
	}
	a.ports.own(newest.Master.Port)
	return newest.Master.Port
}

// ensurePort keeps *port if it is free or held by the server itself, and otherwise assigns
// another.
func (d *Driver) ensurePort(ctx context.Context, host string, s server, port *int, base int) error {
	if *port != 0 {
		free, err := portIsFree(ctx, wire.Endpoint{Host: host, Port: *port})
		if err != nil || free {
			return err
		}
		if _, running, _, err := d.find(s); err != nil || running {
			return err
		}
		d.ports.release(*port)
	}
	taken, err := d.takePort(ctx, host, base)
	*port = taken
	return err
}

func (a *clusterApply) writeFirstSentinels() error {
	for _, m := range a.c.members {
		s := m.sentinel()
		conf := sentinelConf(&a.cfg, a.passwords, s, &a.spec, newSentinelState(*firstMasterClaim(a.c, 0)), knownMembers{})
		if err := writeFile(s.conf(), conf); err != nil {
			return err
		}
	}
	return nil
}
