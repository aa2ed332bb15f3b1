package objectapi

import (
	"context"
	"errors"
	"net/url"
	"strings"

	"github.com/gin-gonic/gin"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/persistent/buckets/cache"
	"github.com/framedb/framedb/internal/transfer/backup"
	"github.com/framedb/framedb/raftstore/state"
)

// maxWarmings limits the concurrent requests to fill a cache. Each replica of a model may send one at its start.
const maxWarmings = 64

// BucketInPath checks the path parameter "name".
func BucketInPath(c *gin.Context, s *web.Scope) error {
	return s.Instance(wire.FrameDBID(c.Param("name")))
}

// Warm fills the cache of one node, or of each node of a tag. A node that fails does not stop the
// others: its report says why.
func (s *Service) Warm(c *gin.Context) (web.Reply, error) {
	bucket, err := s.bucketToWarm(c)
	if err != nil {
		return web.Reply{}, err
	}
	query, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}

	key := query.Get("key")
	if key != "" && !strings.HasSuffix(key, "/") {
		if err := web.FirstError(objects.Key(key).Validate(), web.ScopeOf(c).Key(objects.Key(key))); err != nil {
			return web.Reply{}, err
		}
	}
	nodes, err := s.nodesToWarm(c, wire.NodeName(query.Get("node")), wire.NodeTag(query.Get("node_tag")))
	if err != nil {
		return web.Reply{}, err
	}

	return streamWork(s, s.warmings, c, wire.BackupName(bucket.ID), func(ctx context.Context, show func(backup.Progress)) ([]wire.WarmReport, error) {
		reports := make([]wire.WarmReport, len(nodes))
		sum := progressSum{show: show}

		group, ctx := errgroup.WithContext(ctx)
		group.SetLimit(parallelMembers)
		for i, node := range nodes {
			group.Go(func() error {
				report, err := s.warmNode(ctx, c, node, bucket, key, sum.part())
				if isAboutTheKey(err) {
					return err
				} else if err != nil {
					report.Node, report.Incomplete = node, wire.AsError(err).Message
				}

				reports[i] = report
				return ctx.Err()
			})
		}
		return reports, group.Wait()
	})
}

// isAboutTheKey reports whether each node would fail in the same way.
func isAboutTheKey(err error) bool {
	return errors.Is(err, wire.ErrInvalidArgument) || (errors.Is(err, wire.ErrNotFound) && wire.AsError(err).Field == "key")
}

func (s *Service) bucketToWarm(c *gin.Context) (*wire.PersistentInstance, error) {
	name, err := web.PathName[wire.FrameDBID](c, "name")
	if err != nil {
		return nil, err
	}

	found, err := s.cfg.Control.BucketsNamed(c, name)
	if err != nil {
		return nil, wire.InField("framedb_id", err)
	}
	if found[0].ID != name {
		return nil, wire.InField("framedb_id", wire.Errorf(wire.CodeInvalidArgument,
			"%q is a set of buckets, one on each node: name the member to warm, such as %s", name, found[0].ID))
	}
	if s.cfg.Buckets == nil {
		return nil, wire.Errorf(wire.CodeForbidden, "only an agent has a cache")
	}
	return found[0], nil
}

func (s *Service) nodesToWarm(c *gin.Context, node wire.NodeName, tag wire.NodeTag) ([]wire.NodeName, error) {
	if err := web.FirstError(web.CheckOptional("node", node), web.CheckOptional("node_tag", tag)); err != nil {
		return nil, err
	}

	switch {
	case node != "" && tag != "":
		return nil, wire.InField("node", wire.Errorf(wire.CodeInvalidArgument, "it cannot be combined with a node tag: give one of them"))
	case tag == "" && (node == "" || node == s.cfg.Node):
		return []wire.NodeName{s.cfg.Node}, nil
	}

	matching := func(v *state.View) (names []wire.NodeName) {
		for _, n := range v.Nodes() {
			if n.Name == node || (tag != "" && n.Carries(tag)) {
				names = append(names, n.Name)
			}
		}
		return names
	}

	names := matching(s.cfg.Control.ViewWith(c.Request.Context(), func(v *state.View) bool { return matching(v) != nil }))
	switch {
	case names != nil:
		return names, nil
	case tag != "":
		return nil, wire.InField("node_tag", wire.Errorf(wire.CodeNotFound, "no node has the tag %q: see framedb node list", tag))
	}
	return nil, wire.InField("node", wire.Errorf(wire.CodeNotFound, "node %q is unknown: see framedb node list", node))
}

func (s *Service) warmNode(
	ctx context.Context, c *gin.Context, node wire.NodeName, bucket *wire.PersistentInstance, key string, progress func(wire.BackupProgress),
) (wire.WarmReport, error) {
	if node == s.cfg.Node {
		scope := web.ScopeOf(c)
		return s.cfg.Buckets.Cache().Warm(ctx, cache.WarmRequest{
			Bucket: bucket, Store: s.cfg.Objects.Store(bucket.ID), Key: key, Progress: progress,
			Allows: func(key objects.Key) bool { return scope.Key(key) == nil },
		})
	}

	uri := "/v1/buckets/" + url.PathEscape(string(bucket.ID)) + "/warm?key=" + url.QueryEscape(key)
	report, err := forwardWork[wire.WarmReport](ctx, s, c, node, uri, progress)
	if err == nil && report.Node != node {
		return wire.WarmReport{}, wire.Errorf(wire.CodeUnavailable, "node %s answers at its address: start its agent", report.Node)
	}
	return report, err
}
