package process

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path/filepath"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// loginOfPart returns the login of a cluster across nodes, which has it from its first start.
func loginOfPart(p *deploy.Part) peerLogin {
	return peerLogin{User: peerUser(p.Cluster, p.Created), Accepted: true, Used: true}
}

// sentinelID returns the ID of a member's Sentinel. It stays the same when the member moves,
// so the others never count a Sentinel that is gone.
func sentinelID(p *deploy.Part, ordinal int) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d", peerUser(p.Cluster, p.Created), ordinal))
	return hex.EncodeToString(sum[:20])
}

// execute carries out an order that has a spec.
func (a *clusterApply) execute(ctx context.Context, p deploy.Part, o deploy.Order) error {
	if err := a.spec.Validate(); err != nil {
		return err
	}
	m, err := a.preparePart(ctx, p, o.Neighbors)
	if err != nil {
		return err
	}
	passwordErr := a.updatePasswords(ctx)
	a.saveSentinelState(ctx)
	a.deleteUnusedBackups(ctx)
	if o.StopSentinel {
		if err := a.stop(ctx, m.sentinel()); err != nil {
			return err
		}
	}
	if o.StopRedis {
		if err := a.stop(ctx, m.redis(a.Driver)); err != nil {
			return err
		}
	}
	if s := m.sentinel(); o.Sentinel != nil && !a.running[s.conf()] {
		a.startPartSentinel(ctx, m, *o.Sentinel, o.Members)
	}
	if s := m.redis(a.Driver); o.Redis != nil && !a.running[s.conf()] {
		a.startAll(ctx, []launch{{s, redisConf(&a.cfg, a.passwords, s, &a.spec, *o.Redis)}})
	}
	return cmp.Or(a.result(), passwordErr)
}

func (a *clusterApply) stop(ctx context.Context, s server) error {
	if err := a.end(ctx, s, stopGrace); err != nil {
		return err
	}
	a.setRunning(s, false)
	return nil
}

// preparePart creates or repairs the files of the member and observes its servers.
func (a *clusterApply) preparePart(ctx context.Context, p deploy.Part, neighbors []int) (*member, error) {
	if !a.c.holds(p) || a.c.hasEarlierMember(p, neighbors) {
		return nil, a.occupiedError(p.Cluster)
	}
	if a.c.part == nil {
		if err := makeDir(a.c.dir, 0o700); err != nil {
			return nil, err
		}
		if err := writeJSON(filepath.Join(a.c.dir, partName), p); err != nil {
			return nil, err
		}
		a.c.part = &p
	}
	if err := a.writeSpec(); err != nil {
		return nil, err
	}
	a.c.spec, a.c.hasSpec = a.spec, true
	if m := a.c.member(p.Ordinal); m != nil {
		if err := a.restore(m); err != nil {
			return nil, fmt.Errorf("restore the files of %s: %w", m.id, err)
		}
	}
	a.fresh = true // no other server knows the ports before the member has run
	if err := a.prepareMember(ctx, p.Ordinal); err != nil {
		return nil, fmt.Errorf("prepare %s: %w", p.ID(), err)
	}
	m := a.c.member(p.Ordinal)
	m.reconstructed = false
	a.c.setLogin(loginOfPart(&p))
	if err := a.observe(); err != nil {
		return nil, err
	}
	return m, a.movePart(ctx, m)
}

// movePart gives the member the node's current address, under the same conditions as move.
// Its Sentinel stays stopped, and the owner decides about its role.
func (a *clusterApply) movePart(ctx context.Context, m *member) error {
	if m.file.Host == a.cfg.Host {
		return nil
	}
	if a.running[m.redis(a.Driver).conf()] || a.running[m.sentinel().conf()] {
		if !a.isStranded(a.c) {
			return nil
		}
		if err := a.rebind(ctx); err != nil {
			return err
		}
	}
	a.log.Info("the member moves to the node's new address", "member", m.id, "host", a.cfg.Host)
	m.file.Host = a.cfg.Host
	return writeJSON(filepath.Join(m.dir, memberName), m.file)
}

func (a *clusterApply) startPartSentinel(ctx context.Context, m *member, claim deploy.Claim, members []deploy.Address) {
	s := m.sentinel()
	k, hasState, err := readSentinelState(s.conf())
	if err != nil {
		a.fail(s, err)
		return
	}
	if !hasState || claim.Epoch > k.claim.Epoch {
		k.claim, k.currentEpoch = claim, max(k.currentEpoch, claim.Epoch)
	}
	k.id = sentinelID(a.c.part, m.ordinal)
	others := knownMembers{sentinels: map[string]wire.Endpoint{}}
	for _, other := range members {
		others.replicas = append(others.replicas, other.Redis)
		others.sentinels[sentinelID(a.c.part, other.Ordinal)] = other.Sentinel
	}
	a.startAll(ctx, []launch{{s, sentinelConf(&a.cfg, a.passwords, s, &a.spec, k, others)}})
}
