package control

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/routing/outage"
	"github.com/framedb/framedb/raftstore/state"
)

// Outage corrects the rows of a view before an answer shows them.
func (s *Service) Outage(v *state.View) outage.Outage {
	return outage.Of(v, s.cfg.Members(), s.cfg.Driver)
}

// WithCurrentRole updates r with its current role from Sentinel. If master is true, it
// returns the current master instead. If no Sentinel responds within a second, it keeps
// the stored values and notes that in Health and Reason.
func (s *Service) WithCurrentRole(ctx context.Context, r wire.Resolved, master bool) wire.Resolved {
	ctx, cancel := context.WithTimeout(ctx, roleLookupTimeout)
	defer cancel()
	v := s.cfg.Store.View()
	t, err := s.Topology(ctx, v, r.Cluster)
	if err != nil {
		r.Health = wire.HealthUnreachable
		r.Reason = fmt.Sprintf("the role is the last known: %v", err)
		return r
	}
	if now, found := v.Instance(t.ID); master && found {
		r = s.Resolved(s.Outage(v).Member(now))
	}
	switch addr := (wire.Endpoint{Host: r.Host, Port: r.Port}); {
	case t.Master == addr:
		r.Role = wire.RoleMaster
	case slices.Contains(t.Replicas, addr):
		r.Role = wire.RoleReplica
	case r.Role == wire.RoleMaster:
		r.Role = wire.RoleUnknown // a former master that Sentinel no longer lists
	}
	return r
}

// Resolved describes a member as this agent reports it.
func (s *Service) Resolved(i *wire.Instance) wire.Resolved {
	r := wire.Resolved{Instance: *i}
	if i.Node != s.cfg.Node {
		r.Socket = ""
	}
	if i.Port != 0 {
		r.URL = "redis://" + net.JoinHostPort(i.Host, strconv.Itoa(i.Port)) + "/0"
	}
	return r
}

// ResolvedStorage describes a persistent instance as this agent reports it.
func (s *Service) ResolvedStorage(p *wire.PersistentInstance) wire.Resolved {
	r := wire.Resolved{URL: p.Status.URL, Engine: p.Status.Engine, Instance: wire.Instance{
		ID: p.ID, Kind: wire.KindStorage, NodeTag: p.NodeTag, Node: p.Status.Node, Role: wire.RoleUnknown,
		Health: wire.HealthUnreachable, Reason: p.Status.Reason, ModifyIndex: p.ModifyIndex,
	}}
	switch p.Status.Phase {
	case wire.PhaseReady:
		r.Health = wire.HealthHealthy
	case findings.PhaseUnknown:
		r.Health = findings.HealthUnknown
	}
	if p.Status.Node == s.cfg.Node {
		r.Socket = p.Status.Socket
	}
	if u, err := url.Parse(p.Status.URL); err == nil {
		r.Host = u.Hostname()
		r.Port, _ = strconv.Atoi(u.Port()) // 0 when the URL has none
	}
	return r
}
