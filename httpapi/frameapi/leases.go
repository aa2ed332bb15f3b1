package frameapi

import (
	"context"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// leaseList is the default of ?limit= for leases.
const leaseList = 100

// leaseOf returns the lease ID in the URL path and the data path to the lease's cluster.
func (s *Service) leaseOf(c *gin.Context, at wire.LeasePlace) (frames.LeaseID, *frames.Cluster, error) {
	id := frames.LeaseID(c.Param("lease"))
	if err := web.Check("lease", id); err != nil {
		return "", nil, err
	}
	name, err := s.clusterAt(c.Request.Context(), at)
	if err != nil {
		return "", nil, err
	}
	to, err := s.cfg.Clusters.Get(s.cfg.Store.View(), name)
	return id, to, err
}

func (s *Service) clusterAt(ctx context.Context, at wire.LeasePlace) (wire.ClusterName, error) {
	switch {
	case (at.Cluster == "") == (at.Source == ""):
		return "", wire.InField("source", wire.Errorf(wire.CodeInvalidArgument, "give either cluster or source to locate the lease"))
	case at.Cluster != "" && at.NodeTag != "":
		return "", wire.InField("node_tag", wire.Errorf(wire.CodeInvalidArgument, "can only be used with source, not with cluster"))
	case at.Cluster != "":
		_, err := s.cfg.Control.RunningCluster("cluster", at.Cluster)
		return at.Cluster, err
	}
	if err := web.FirstError(web.Check("source", at.Source), web.CheckOptional("node_tag", at.NodeTag)); err != nil {
		return "", err
	}
	m, err := s.cfg.Control.Nearest(s.cfg.Control.ViewOfSource(ctx, at.Source, at.NodeTag), at.Source, at.NodeTag)
	if err != nil {
		return "", err
	}
	return m.Cluster, nil
}

// leaseTTL validates and converts ttl_ms.
func leaseTTL(ms int64) (time.Duration, error) {
	if ms < frames.MinLease.Milliseconds() || ms > frames.MaxLease.Milliseconds() {
		return 0, wire.InField("ttl_ms", wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give %d to %d",
			ms, frames.MinLease.Milliseconds(), frames.MaxLease.Milliseconds()))
	}
	return time.Duration(ms) * time.Millisecond, nil
}

func (s *Service) TakeLease(c *gin.Context, in *wire.TakeLease) (web.Reply, error) {
	ttl, err := leaseTTL(in.TTL)
	if err != nil {
		return web.Reply{}, err
	}
	if len(in.Uses) == 0 {
		return web.Reply{}, emptyBatch("uses")
	}
	if in.Source != "" {
		if err := frames.CheckUses(in.Source, in.Uses); err != nil {
			return web.Reply{}, err
		}
	}
	id, to, err := s.leaseOf(c, in.LeasePlace)
	if err != nil {
		return web.Reply{}, err
	}
	token, err := leaseToken(c, "take", in.LeasePlace)
	if err != nil {
		return web.Reply{}, err
	}
	used, err := to.TakeLease(c.Request.Context(), token, frames.Take{Lease: id, For: ttl, Uses: in.Uses, Add: in.Add})
	c.Set(web.Changed, err == nil)
	return web.Reply{Body: wire.UseResults{Results: used}}, err
}

func leaseToken(c *gin.Context, op string, at wire.LeasePlace) (wire.RequestID, error) {
	key, err := web.RequestID(c)
	if err != nil {
		return "", err
	}
	return batchToken(key, "lease/"+op, at)
}

func (s *Service) RenewLease(c *gin.Context, in *wire.RenewLease) (web.Reply, error) {
	ttl, err := leaseTTL(in.TTL)
	if err != nil {
		return web.Reply{}, err
	}
	id, to, err := s.leaseOf(c, in.LeasePlace)
	if err != nil {
		return web.Reply{}, err
	}
	return web.Reply{Body: struct{}{}}, to.RenewLease(c.Request.Context(), id, ttl)
}

func (s *Service) PutBack(c *gin.Context, in *wire.PutBack) (web.Reply, error) {
	if len(in.Decrements) == 0 {
		return web.Reply{}, emptyBatch("decrements")
	}
	if in.Source != "" {
		if err := frames.CheckDecrements(in.Source, in.Decrements); err != nil {
			return web.Reply{}, err
		}
	}
	id, to, err := s.leaseOf(c, in.LeasePlace)
	if err != nil {
		return web.Reply{}, err
	}
	token, err := leaseToken(c, "put-back", in.LeasePlace)
	if err != nil {
		return web.Reply{}, err
	}
	results, err := to.PutBack(c.Request.Context(), token, id, in.Decrements)
	c.Set(web.Changed, err == nil)
	s.decremented(c, to, results)
	return web.Reply{Body: &wire.DecrementResults{Results: results}}, err
}

func (s *Service) ReleaseLease(c *gin.Context, in *wire.LeasePlace) (web.Reply, error) {
	id, to, err := s.leaseOf(c, *in)
	if err != nil {
		return web.Reply{}, err
	}
	released, err := to.ReleaseLease(c.Request.Context(), id)
	return web.Reply{Body: wire.LeaseReleased{Frames: released.Frames, Deleted: released.Deleted}}, err
}

func (s *Service) ListLeases(c *gin.Context) (web.Reply, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	limit, err := web.ParseUint(q, "limit", leaseList, 1, wire.MaxPage)
	if err != nil {
		return web.Reply{}, err
	}
	to, err := s.cfg.Control.RunningCluster("cluster", wire.ClusterName(q.Get("cluster")))
	if err != nil {
		return web.Reply{}, err
	}
	list, err := to.Leases(c.Request.Context(), int(limit))
	leases := make([]wire.Lease, len(list))
	for i, l := range list {
		leases[i] = wire.Lease{ID: string(l.ID), Left: l.Left.Milliseconds(), Frames: l.Frames}
	}
	return web.Reply{Body: wire.Leases{Leases: leases}}, err
}
