package control

import (
	"context"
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

// masterForcer is a Synchronizer that can force a master.
type masterForcer interface {
	ForceMaster(ctx context.Context, name wire.ClusterName, to wire.FrameDBID) error
}

func (s *Service) failoverHere(ctx context.Context, name wire.ClusterName, in *wire.FailoverCluster) error {
	if forcer, ok := s.cfg.Sync.(masterForcer); ok && in.Force {
		return forcer.ForceMaster(ctx, name, in.To)
	}
	return s.cfg.Sync.Failover(ctx, name, in.To)
}
