package control

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/raftstore/state"
)

// Timeouts of Sentinel queries.
const (
	// sentinelTimeout applies to queries without a fallback.
	sentinelTimeout = 5 * time.Second
	// roleLookupTimeout applies to queries that can fall back to the stored state.
	roleLookupTimeout = time.Second
)

// Topology asks the cluster's Sentinels for the current master and replicas.
//
// Errors: ErrUnavailable (no Sentinel is known yet, or none responds).
func (s *Service) Topology(ctx context.Context, v *state.View, name wire.ClusterName) (wire.Topology, error) {
	members := v.InstancesOf(name)
	sentinels := SentinelsOf(members)
	if len(sentinels) == 0 {
		return wire.Topology{}, wire.Errorf(wire.CodeUnavailable, "no Sentinel of cluster %q runs yet", name)
	}
	ctx, cancel := context.WithTimeout(ctx, sentinelTimeout)
	defer cancel()
	t, err := s.sentinelsFor(members).Topology(ctx, sentinels)
	if err != nil {
		return wire.Topology{}, unavailable(err, name)
	}
	if t.ID == "" {
		t.ID = memberAt(members, t.Master)
	}
	t.Replicas = web.EmptyNotNull(t.Replicas)
	return t, nil
}

// Master asks the cluster's Sentinels for the master's address. It waits at most
// roleLookupTimeout.
func (s *Service) Master(ctx context.Context, members []*wire.Instance) (wire.Endpoint, error) {
	ctx, cancel := context.WithTimeout(ctx, roleLookupTimeout)
	defer cancel()
	return s.sentinelsFor(members).Master(ctx, SentinelsOf(members))
}

// sentinelsFor returns the Sentinel client for the members' TLS state.
func (s *Service) sentinelsFor(members []*wire.Instance) *sentinel.Client {
	if len(members) == 0 {
		return s.cfg.Sentinels
	}
	return s.cfg.Sentinels.Using(members[0].TLS).Of(members[0].Cluster)
}

// unavailable wraps a Sentinel error with the cluster's name. A timeout also counts as
// unavailability of the backend.
func unavailable(err error, name wire.ClusterName) error {
	e := *wire.Errorf(wire.CodeUnavailable, "cluster %q: Sentinel does not answer: %v", name, err)
	e.RetryAfter = wire.AsError(err).RetryAfter
	return &e
}

// SentinelsOf returns the addresses of the members' Sentinels.
func SentinelsOf(members []*wire.Instance) []wire.Endpoint {
	var list []wire.Endpoint
	for _, m := range members {
		if m.SentinelPort != 0 {
			list = append(list, wire.Endpoint{Host: m.Host, Port: m.SentinelPort})
		}
	}
	return list
}

func memberAt(members []*wire.Instance, ep wire.Endpoint) wire.FrameDBID {
	for _, m := range members {
		if m.Host == ep.Host && m.Port == ep.Port {
			return m.ID
		}
	}
	return ""
}
