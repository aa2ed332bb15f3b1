package objectapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"sync"
	"time"

	"github.com/gin-gonic/gin"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/persistent/buckets/checks"
	"github.com/framedb/framedb/internal/transfer/backup"
)

const (
	// maxChecks limits the concurrent checks requested from an agent.
	maxChecks = 4
	// parallelMembers is how many members of a set are checked at once, each on its own node.
	parallelMembers = 32
	// maxSilence is how long another agent's work may send no line.
	maxSilence = 3 * web.Heartbeat
)

// CheckBucket checks a bucket, or all members of a set or of three copies. One that cannot be checked does not fail
// the others: its report says why.
func (s *Service) CheckBucket(c *gin.Context) (web.Reply, error) {
	name, err := web.PathName[wire.FrameDBID](c, "name")
	if err != nil {
		return web.Reply{}, err
	}
	query, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}

	isQuick, err := web.ParseFlag(query, "quick")
	if err != nil {
		return web.Reply{}, err
	}

	members, err := s.cfg.Control.BucketsNamed(c, name)
	if err != nil {
		return web.Reply{}, err
	}
	if s.cfg.Buckets == nil {
		return web.Reply{}, wire.Errorf(wire.CodeForbidden, "only an agent checks a bucket")
	}

	isLocal := query.Has("local")
	folders := s.foldersToCheck(members, isLocal)
	check := func(ctx context.Context, f bucketFolder, progress func(wire.BackupProgress)) (wire.BucketCheck, error) {
		if f.node != s.cfg.Node {
			return s.checkOnItsNode(ctx, c, f, isQuick, progress)
		}
		if isQuick {
			return s.cfg.Buckets.Checks().CheckQuickly(ctx, f.bucket, progress)
		}
		if layout := f.bucket.Layout(); layout.Kind != wire.FilesInStore || !layout.HasCopies {
			return s.cfg.Buckets.Checks().Check(ctx, f.bucket, progress)
		}
		if isLocal {
			return s.cfg.Buckets.Checks().CheckPages(ctx, f.bucket)
		}
		return s.checkStoreAndMembers(ctx, c, f.bucket, progress)
	}

	return streamWork(s, s.checks, c, wire.BackupName(name), func(ctx context.Context, show func(backup.Progress)) ([]wire.BucketCheck, error) {
		reports := make([]wire.BucketCheck, len(folders))
		sum := progressSum{show: show}

		var group errgroup.Group
		group.SetLimit(parallelMembers)
		for i, f := range folders {
			group.Go(func() error {
				report, err := check(ctx, f, sum.part())
				if err != nil {
					report.Bucket, report.Incomplete = f.bucket.ID, wire.AsError(err).Message
				}
				if f.bucket.Layout().Kind == wire.FilesOnMembers {
					report.Node = f.node
				}

				reports[i] = report
				return ctx.Err()
			})
		}
		return reports, group.Wait()
	})
}

// bucketFolder is a bucket with the node that checks it.
type bucketFolder struct {
	bucket *wire.PersistentInstance
	node   wire.NodeName
}

// foldersToCheck returns each copy of the buckets' files. isLocal is true for a request that was forwarded.
func (s *Service) foldersToCheck(buckets []*wire.PersistentInstance, isLocal bool) (folders []bucketFolder) {
	for _, p := range buckets {
		switch {
		case isLocal:
			folders = append(folders, bucketFolder{p, s.cfg.Node})
		case p.Layout().Kind == wire.FilesOnMembers && len(p.Members) > 0:
			for _, m := range p.Members {
				folders = append(folders, bucketFolder{p, m.Node})
			}
		default:
			folders = append(folders, bucketFolder{p, cmp.Or(p.Bodies.Node, s.cfg.Node)})
		}
	}
	return folders
}

// checkStoreAndMembers checks a bucket whose members have only its database. This node reads the store, once.
func (s *Service) checkStoreAndMembers(
	ctx context.Context, c *gin.Context, p *wire.PersistentInstance, progress func(wire.BackupProgress),
) (wire.BucketCheck, error) {
	var replaced int64
	var unchecked string
	for _, m := range p.Members {
		if m.Node == s.cfg.Node { // Check reads its pages
			continue
		}

		pages, err := s.checkOnItsNode(ctx, c, bucketFolder{p, m.Node}, false, func(wire.BackupProgress) {})
		if err != nil {
			pages.Incomplete = checks.NotRead(m.Node, wire.AsError(err).Message)
		}
		unchecked = cmp.Or(unchecked, pages.Incomplete)
		replaced += pages.Replaced
	}

	report, err := s.cfg.Buckets.Checks().Check(ctx, p, progress)
	report.Replaced, report.Incomplete = report.Replaced+replaced, cmp.Or(report.Incomplete, unchecked)
	return report, err
}

// checkOnItsNode forwards the check to the agent that has the files.
func (s *Service) checkOnItsNode(ctx context.Context, c *gin.Context, f bucketFolder, isQuick bool, progress func(wire.BackupProgress)) (wire.BucketCheck, error) {
	uri := "/v1/buckets/" + url.PathEscape(string(f.bucket.ID)) + "/check?local"
	if isQuick {
		uri += "&quick=true"
	}
	return forwardWork[wire.BucketCheck](ctx, s, c, f.node, uri, progress)
}

// forwardWork runs a long request at another agent, whose result is a list of one report.
func forwardWork[Report any](
	ctx context.Context, s *Service, c *gin.Context, node wire.NodeName, uri string, progress func(wire.BackupProgress),
) (none Report, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watchdog := time.AfterFunc(maxSilence, cancel)
	defer watchdog.Stop()

	body, err := s.cfg.Control.ForwardStream(ctx, c.Request, node, uri)
	if err != nil {
		return none, err
	}
	defer body.Close()

	for lines := json.NewDecoder(body); ; watchdog.Reset(maxSilence) {
		var line wire.BackupLine[[]Report]
		err := lines.Decode(&line)

		switch {
		case err != nil:
			return none, wire.Errorf(wire.CodeUnavailable, "node %s has stopped answering: %v", node, err)
		case line.Failure != nil:
			return none, &line.Failure.Error
		case line.Result != nil && len(*line.Result) == 1:
			return (*line.Result)[0], nil
		case line.Progress != nil:
			progress(*line.Progress)
		}
	}
}

// progressSum adds up the progress of concurrent parts.
type progressSum struct {
	show func(backup.Progress)

	mu  sync.Mutex
	sum backup.Progress // guarded by mu
}

// part returns the function with which one more part reports.
func (s *progressSum) part() func(wire.BackupProgress) {
	var last wire.BackupProgress

	return func(now wire.BackupProgress) {
		s.mu.Lock()
		defer s.mu.Unlock()

		s.sum.Objects += now.Objects - last.Objects
		s.sum.Bytes += now.Bytes - last.Bytes
		s.sum.TotalObjects += now.TotalObjects - last.TotalObjects
		s.sum.TotalBytes += now.TotalBytes - last.TotalBytes
		s.sum.Transferred += now.Moved - last.Moved
		last = now
		s.show(s.sum)
	}
}
