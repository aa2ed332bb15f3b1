package configapi

import (
	"context"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/activity"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/findings"
)

func (s *Service) ListBuckets(c *gin.Context) (web.Reply, error) {
	var rows []*wire.PersistentInstance
	for _, p := range web.ScopeOf(c).AllowedStorage(s.cfg.Store.View().PersistentInstances()) {
		if p.Layout().IsBucket() {
			rows = append(rows, p)
		}
	}
	return web.OK(s.measureBuckets(c, rows))
}

func (s *Service) GetBucket(c *gin.Context) (web.Reply, error) {
	name, err := web.PathName[wire.FrameDBID](c, "name")
	if err != nil {
		return web.Reply{}, err
	}

	rows, err := s.cfg.Control.BucketsNamed(c, name)
	if err != nil {
		return web.Reply{}, err
	}
	return web.OK(s.measureBuckets(c, rows))
}

// measureBuckets asks each bucket for its bytes. It uses no cache, so that a put counts at once.
func (s *Service) measureBuckets(c *gin.Context, rows []*wire.PersistentInstance) []wire.Bucket {
	var fresh activity.StorageUses
	buckets := make([]wire.Bucket, len(rows))

	// A database may outlive its agent, which alone serves the bucket's files.
	dead, nodeOf := s.cfg.Control.DeadNodes(), map[wire.FrameDBID]wire.NodeName{}
	for _, p := range rows {
		nodeOf[p.ID] = p.Bodies.Node
	}
	usage := func(ctx context.Context, id wire.FrameDBID) (int64, error) {
		if node := nodeOf[id]; dead[node] {
			return 0, wire.Errorf(wire.CodeUnavailable, "%s", findings.NoAnswer(node))
		}
		return s.cfg.Usage(ctx, id)
	}

	outage := s.cfg.Control.Outage(s.cfg.Store.View())
	for i, use := range fresh.Of(c.Request.Context(), usage, rows) {
		buckets[i] = control.BucketOf(outage.Storage(rows[i]))
		buckets[i].Unreachable = use.Unreachable
		if use.Unreachable == "" {
			buckets[i].Bytes = &use.Used
		}
		s.cfg.Control.AddLinkStates(c, &buckets[i])
	}
	return buckets
}

func (s *Service) CreateBucket(c *gin.Context, in *wire.CreateBucket) (web.Reply, error) {
	created, err := s.cfg.Control.CreateBuckets(c, *in)
	if err != nil {
		return web.Reply{}, err
	}
	return web.Created(created)
}

func (s *Service) AdoptBucket(c *gin.Context, in *wire.AdoptBucket) (web.Reply, error) {
	name, err := web.PathName[wire.FrameDBID](c, "name")
	if err != nil {
		return web.Reply{}, err
	}

	adopted, err := s.cfg.Control.AdoptBucket(c, name, *in)
	return web.Reply{Body: adopted}, err
}

func (s *Service) UpdateBucket(c *gin.Context, in *wire.UpdateBucket) (web.Reply, error) {
	name, err := web.PathName[wire.FrameDBID](c, "name")
	if err != nil {
		return web.Reply{}, err
	}

	buckets, err := s.cfg.Control.UpdateBuckets(c, name, *in)
	return web.Reply{Body: buckets}, err
}

func (s *Service) RemoveBucket(c *gin.Context) (web.Reply, error) {
	name, err := web.PathName[wire.FrameDBID](c, "name")
	if err != nil {
		return web.Reply{}, err
	}

	buckets, err := s.cfg.Control.RemoveBuckets(c, name)
	return web.Reply{Body: buckets}, err
}
