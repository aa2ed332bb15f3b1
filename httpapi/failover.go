package httpapi

import (
	"context"
	"errors"
	"net/url"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

// v1FailoverCluster answers when the cluster has its new master.
func (s *Server) v1FailoverCluster(c *gin.Context, in *wire.FailoverCluster) (reply, error) {
	name, err := pathName[wire.ClusterName](c, "name")
	if err := firstError(err, checkOptional("to", in.To)); err != nil {
		return reply{}, err
	}
	p, cancel, err := s.pauseOf(c)
	if err != nil {
		return reply{}, err
	}
	defer cancel()
	if err := s.failover(c, p, name, in); err != nil {
		return reply{}, p.explain(err, name)
	}
	row, err := clusterIn(s.cfg.Store.View(), name)
	return reply{body: row}, err
}

// failover runs the failover on the cluster's owner.
func (s *Server) failover(c *gin.Context, p pause, name wire.ClusterName, in *wire.FailoverCluster) error {
	local, err := isLocal(c)
	if err != nil {
		return err
	}
	row, err := clusterIn(s.cfg.Store.View(), name)
	if err != nil {
		return err
	}
	owner := row.Status.Owner
	if local || owner == "" || owner == s.cfg.Node {
		return s.cfg.Sync.Failover(p, name, in.To)
	}
	var changed wire.Cluster
	err = s.passOn(c.Request.WithContext(p), owner, "/v1/clusters/"+url.PathEscape(string(name))+"/failover", in, &changed)
	if errors.Is(err, wire.ErrNotFound) {
		return s.explainNotFound(p, owner, name, err)
	}
	if err != nil {
		return err
	}
	return s.follow(p, changed.ModifyIndex)
}

// explainNotFound interprets a 404 from the owner: either the cluster was removed, or the
// owner is too old to have the failover route.
func (s *Server) explainNotFound(ctx context.Context, owner wire.NodeName, name wire.ClusterName, notFound error) error {
	if err := s.catchUpWithLeader(ctx); err != nil {
		return err
	}
	v := s.cfg.Store.View()
	if _, err := clusterIn(v, name); err != nil {
		return notFound // it was removed meanwhile
	}
	version := "an unknown version"
	if node, known := v.Node(owner); known && node.Version != "" {
		version = node.Version
	}
	return wire.Errorf(wire.CodeUnavailable, "node %q owns cluster %q and runs FrameDB %s, which cannot change a master on request: upgrade the agent there", owner, name, version)
}

// explain returns an error that says why p ended. If p has not ended, it returns err.
func (p pause) explain(err error, name wire.ClusterName) error {
	switch {
	case p.over() != nil:
		return p.over()
	case errors.Is(p.Err(), context.DeadlineExceeded):
		return wire.Errorf(wire.CodeTimeout, "cluster %q has no new master yet: see framedb cluster info %s, then retry", name, name)
	case p.Err() != nil:
		return wire.Errorf(wire.CodeUnavailable, "the agent is stopping")
	}
	return err
}
