package control

import (
	"context"
	"errors"
	"net/url"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

// Failover runs the failover on the cluster's owner.
func (s *Service) Failover(c *gin.Context, p waitContext, name wire.ClusterName, in *wire.FailoverCluster) error {
	local, err := isLocal(c)
	if err != nil {
		return err
	}
	row, err := ClusterIn(s.cfg.Store.View(), name)
	if err != nil {
		return err
	}
	if err := s.checkForce(in); err != nil {
		return err
	}
	owner := row.Status.Owner
	if local || owner == "" || owner == s.cfg.Node {
		return s.failoverHere(p, name, in)
	}
	var changed wire.Cluster
	err = s.forwardTo(c.Request.WithContext(p), owner, "/v1/clusters/"+url.PathEscape(string(name))+"/failover", in, &changed)
	if errors.Is(err, wire.ErrNotFound) {
		return s.explainNotFound(p, owner, name, err)
	}
	if err != nil {
		return err
	}
	return s.Follow(p, changed.ModifyIndex)
}

func (s *Service) checkForce(in *wire.FailoverCluster) error {
	if in.Force && in.To == "" {
		return wire.InField("to", wire.Errorf(wire.CodeInvalidArgument, "is required with force: name the member whose data is kept"))
	}
	return nil
}

// masterForcer is a Synchronizer that can force a master. Programs implement httpapi.Synchronizer,
// so that interface cannot grow.
type masterForcer interface {
	ForceMaster(ctx context.Context, name wire.ClusterName, to wire.FrameDBID) error
}

func (s *Service) failoverHere(ctx context.Context, name wire.ClusterName, in *wire.FailoverCluster) error {
	if forcer, ok := s.cfg.Sync.(masterForcer); ok && in.Force {
		return forcer.ForceMaster(ctx, name, in.To)
	}
	return s.cfg.Sync.Failover(ctx, name, in.To)
}

// explainNotFound interprets a 404 from the owner: either the cluster was removed, or the
// owner is too old to have the failover route.
func (s *Service) explainNotFound(ctx context.Context, owner wire.NodeName, name wire.ClusterName, notFound error) error {
	if err := s.catchUpWithLeader(ctx); err != nil {
		return err
	}
	v := s.cfg.Store.View()
	if _, err := ClusterIn(v, name); err != nil {
		return notFound // it was removed meanwhile
	}
	version := "an unknown version"
	if node, known := v.Node(owner); known && node.Version != "" {
		version = node.Version
	}
	return wire.Errorf(wire.CodeUnavailable, "node %q owns cluster %q and runs FrameDB %s, which cannot change a master on request: upgrade the agent there", owner, name, version)
}
