package objectapi

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/persistent/buckets/watch"
)

const (
	// maxWatches limits the requests that wait for objects. Each asks its database five times in a second.
	maxWatches       = 256
	defaultWatchWait = 20 * time.Second
)

// Watch answers with the objects that were put below a prefix after a cursor, and waits if there are none.
func (s *Service) Watch(c *gin.Context) (web.Reply, error) {
	query, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	wait, waitErr := web.ParseWait(query, defaultWatchWait)
	existing, existingErr := web.ParseFlag(query, "existing")
	if err := web.FirstError(waitErr, existingErr, checkWatchedPrefix(query.Get("prefix"))); err != nil {
		return web.Reply{}, err
	}
	bucket, err := s.bucketToWatch(c)
	if err != nil {
		return web.Reply{}, err
	}

	reserved, err := s.watches.Take(1)
	if err != nil {
		return web.Reply{}, err
	}
	defer reserved.Release()

	waiting, cancel := context.WithTimeout(c.Request.Context(), wait)
	defer cancel()
	defer context.AfterFunc(s.cfg.Stopping, cancel)()

	scope := web.ScopeOf(c)
	page, err := watch.Next(c.Request.Context(), s.cfg.Buckets.Catalog, watch.Request{
		// An editor or `echo` ends a stored cursor with a line break.
		Bucket: bucket, Prefix: query.Get("prefix"), After: strings.TrimSpace(query.Get("after")), Existing: existing, Waiting: waiting,
		Allows: func(key objects.Key) bool { return scope.Key(key) == nil },
	})
	return web.Reply{Body: page}, err
}

// checkWatchedPrefix refuses a prefix that no key has, because its watch would wait for ever.
func checkWatchedPrefix(prefix string) error {
	if prefix == "" || objects.Key(prefix).Validate() == nil {
		return nil
	}
	if err := objects.Key(prefix + "x").Validate(); err != nil {
		return wire.InField("prefix", wire.Errorf(wire.CodeInvalidArgument, "no key begins with it: %s", wire.AsError(err).Message))
	}
	return nil
}

func (s *Service) bucketToWatch(c *gin.Context) (wire.FrameDBID, error) {
	name, err := web.PathName[wire.FrameDBID](c, "name")
	if err != nil {
		return "", err
	}

	found, err := s.cfg.Control.BucketsNamed(c, name)
	_, isCluster := s.cfg.View().Cluster(wire.ClusterName(name))
	switch {
	case isCluster || errors.Is(err, wire.ErrConflict):
		err = wire.Errorf(wire.CodeConflict, "%q is not a bucket, and only a bucket can be watched: put the objects into one, or list them", name)
	case err == nil && found[0].ID != name:
		err = wire.Errorf(wire.CodeInvalidArgument, "%q is a set of buckets, one on each node: watch each member, such as %s", name, found[0].ID)
	case err == nil && s.cfg.Buckets == nil:
		return "", wire.Errorf(wire.CodeForbidden, "only an agent can watch a bucket")
	}
	if err != nil {
		return "", wire.InField("framedb_id", err)
	}
	return name, nil
}
