// Package api serves the routes of jobs. internal/jobs does the work.
package api

import (
	"bufio"
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/jobs"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/glob"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/dirbucket"
)

// scopeOf returns the keys that the request's token may use.
func scopeOf(c *gin.Context) jobs.Scope {
	scope := web.ScopeOf(c)
	if scope == nil {
		return jobs.Scope{}
	}
	return jobs.Scope{Narrow: true, Sources: scope.Sources()}
}

// checkBucket lets a narrow token use a set only if it allows all members. It tells such a token
// nothing about other names.
func (s *Service) checkBucket(scope *web.Scope, id wire.FrameDBID) error {
	members := s.cfg.View().BucketsOf(id)
	if len(members) == 0 {
		return scope.Instance(id)
	}

	for _, member := range members {
		if err := scope.Instance(member.ID); err != nil {
			return err
		}
	}
	return nil
}

// BucketInPath is the web.ScopeCheck of the routes that name a job.
func (s *Service) BucketInPath(c *gin.Context, scope *web.Scope) error {
	return s.checkBucket(scope, wire.FrameDBID(c.Param("bucket")))
}

func jobOf(c *gin.Context) (id jobs.ID, err error) {
	if id.Bucket, err = web.PathName[wire.FrameDBID](c, "bucket"); err != nil {
		return id, err
	}

	id.Name, err = web.PathName[wire.JobName](c, "name")
	return id, err
}

// scan answers with the result of f, which may take as long as a job has objects.
func (s *Service) scan(c *gin.Context, f func(context.Context) (any, error)) (web.Reply, error) {
	reserved, err := s.scans.Take(1)
	if err != nil {
		return web.Reply{}, err
	}
	defer reserved.Release()

	ctx, cancel := context.WithCancel(c.Request.Context())
	defer cancel()
	defer context.AfterFunc(s.cfg.Stopping, cancel)()
	defer context.AfterFunc(web.Revoked(c), cancel)()

	control := http.NewResponseController(web.Unwrap(c.Writer))
	control.SetReadDeadline(time.Time{}) // the body has been read
	control.SetWriteDeadline(time.Time{})

	body, err := f(ctx)
	control.SetWriteDeadline(time.Now().Add(web.WriteTimeout))
	return web.Reply{Body: body, Written: c.Writer.Written()}, err
}

// scanJob is like scan, for the job of the path. With ?folder=, that must be the job's folder.
// ?files= narrows the scope.
func scanJob[T any](s *Service, c *gin.Context, f func(context.Context, jobs.ID, jobs.Scope) (T, error)) (web.Reply, error) {
	id, err := jobOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	query, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}

	return s.scan(c, func(ctx context.Context) (any, error) {
		if folder := query.Get("folder"); folder != "" {
			if err := s.jobs.CheckFolder(ctx, id, folder); err != nil {
				return nil, err
			}
		}

		scope := scopeOf(c)
		scope.Files = glob.Pattern(query.Get("files"))
		if err := s.jobs.CheckFiles(ctx, id, scope.Files); err != nil {
			return nil, err
		}
		return f(ctx, id, scope)
	})
}

// ListJobs lists the jobs of ?bucket=, or of all buckets that the token allows. ?running leaves
// out those without workers.
func (s *Service) ListJobs(c *gin.Context) (web.Reply, error) {
	query, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}

	onlyRunning, err := web.ParseFlag(query, "running")
	if err != nil {
		return web.Reply{}, err
	}
	jobsOf := s.withDirectories(s.jobs.List)
	if onlyRunning {
		jobsOf = s.withDirectories(s.jobs.Running)
	}

	if !query.Has("bucket") {
		return s.scan(c, func(ctx context.Context) (any, error) { return s.listAll(ctx, c, jobsOf), ctx.Err() })
	}

	bucket := wire.FrameDBID(query.Get("bucket"))
	if err := web.FirstError(web.Check("bucket", bucket), s.checkBucket(web.ScopeOf(c), bucket)); err != nil {
		return web.Reply{}, err
	}
	return s.scan(c, func(ctx context.Context) (any, error) {
		all, err := jobsOf(ctx, bucket, scopeOf(c))
		return wire.Jobs{Jobs: all}, err
	})
}

// lister returns jobs of a bucket or a set.
type lister func(context.Context, wire.FrameDBID, jobs.Scope) ([]wire.Job, error)

func (s *Service) withDirectories(jobsOf lister) lister {
	return func(ctx context.Context, bucket wire.FrameDBID, scope jobs.Scope) ([]wire.Job, error) {
		all, err := jobsOf(ctx, bucket, scope)
		for i := range all {
			s.addDirectory(&all[i], scope)
		}
		return all, err
	}
}

func (s *Service) listAll(ctx context.Context, c *gin.Context, jobsOf lister) wire.Jobs {
	isReady := map[wire.FrameDBID]bool{}
	for _, p := range s.cfg.View().PersistentInstances() {
		if p.Bodies == nil || p.Status.Phase == wire.PhaseRemoving || web.ScopeOf(c).Instance(p.ID) != nil {
			continue
		}

		name := cmp.Or(p.Bodies.Set, p.ID)
		if s.checkBucket(web.ScopeOf(c), name) != nil {
			name = p.ID
		}
		isReady[name] = isReady[name] || findings.Answers(p)
	}

	list := wire.Jobs{Jobs: []wire.Job{}}
	for _, name := range slices.Sorted(maps.Keys(isReady)) {
		if isReady[name] {
			if found, err := jobsOf(ctx, name, scopeOf(c)); err == nil {
				list.Jobs = append(list.Jobs, found...)
				continue
			}
		}
		list.Unreachable = append(list.Unreachable, name)
	}
	return list
}

// GetJob returns the state of a job.
func (s *Service) GetJob(c *gin.Context) (web.Reply, error) {
	return scanJob(s, c, func(ctx context.Context, id jobs.ID, scope jobs.Scope) (wire.Job, error) {
		hasCounts, err := strconv.ParseBool(c.DefaultQuery("counts", "true"))
		if err != nil {
			return wire.Job{}, wire.InField("counts", wire.Errorf(wire.CodeInvalidArgument, "give true or false"))
		}

		scans, err := web.ParseFlag(c.Request.URL.Query(), "scan")
		if scans {
			err = s.jobs.Rescan(ctx, id, scope)
		}
		if err != nil {
			return wire.Job{}, err
		}

		var job wire.Job
		if hasCounts {
			job, err = s.jobs.Status(ctx, id, scope)
			s.addDirectory(&job, scope)
		} else {
			job, err = s.jobs.Describe(ctx, id)
		}

		if file := c.Query("file"); file != "" && err == nil {
			c.Header(jobwire.HeaderFeatures, jobwire.Features)
			chosen, badSelection := selectionOf(c.Request.URL.Query())
			if badSelection != nil {
				return job, badSelection
			}
			job.SelectsFile, err = s.jobs.SelectsFile(ctx, id, file, chosen)
		}
		return job, err
	})
}

// addDirectory gives a job on a directory its path. A narrow token sees no origins.
func (s *Service) addDirectory(job *wire.Job, scope jobs.Scope) {
	bucket, found := s.cfg.View().Persistent(job.Bucket)
	if !found || scope.Narrow {
		return
	}

	if link := dirbucket.LinkOf(bucket); link != nil && link.Folder == jobwire.FirstKey(job.Folder) {
		job.Directory = dirbucket.PathOf(link)
	}
}

// PruneJob deletes the results of deleted inputs.
func (s *Service) PruneJob(c *gin.Context) (web.Reply, error) {
	c.Set(web.Changed, true)
	return scanJob(s, c, func(ctx context.Context, id jobs.ID, scope jobs.Scope) (wire.ChangedJob, error) {
		force, err := strconv.ParseBool(c.DefaultQuery("force", "false"))
		if err != nil {
			return wire.ChangedJob{}, wire.InField("force", wire.Errorf(wire.CodeInvalidArgument, "give true or false"))
		}
		return s.jobs.Prune(ctx, id, scope, force)
	})
}

// RemoveJob deletes a job with its results.
func (s *Service) RemoveJob(c *gin.Context) (web.Reply, error) {
	c.Set(web.Changed, true)
	return scanJob(s, c, func(ctx context.Context, id jobs.ID, scope jobs.Scope) (wire.ChangedJob, error) {
		if err := s.checkCheckpoints(ctx, c, id); err != nil {
			return wire.ChangedJob{}, err
		}
		return s.jobs.Remove(ctx, id, scope)
	})
}

// RetryJob lets the failed objects be tried again.
func (s *Service) RetryJob(c *gin.Context, in *wire.RetryJob) (web.Reply, error) {
	c.Set(web.Changed, true)
	return scanJob(s, c, func(ctx context.Context, id jobs.ID, scope jobs.Scope) (wire.ChangedJob, error) {
		return s.jobs.Retry(ctx, id, scope, in.Version)
	})
}

// RedoJob deletes some results, so that they are computed again.
func (s *Service) RedoJob(c *gin.Context, in *wire.RedoJob) (web.Reply, error) {
	c.Set(web.Changed, true)
	return scanJob(s, c, func(ctx context.Context, id jobs.ID, scope jobs.Scope) (wire.ChangedJob, error) {
		if err := s.checkCheckpoints(ctx, c, id); err != nil {
			return wire.ChangedJob{}, err
		}
		return s.jobs.Redo(ctx, id, scope, *in)
	})
}

// selectionOf returns the selection in a query.
func selectionOf(query url.Values) (wire.JobSelection, error) {
	period, err := recording.ParsePeriod(query.Get("from"), query.Get("to"), time.Now().UTC())
	return wire.JobSelection{
		Kind: wire.FileKind(query.Get("kind")), Include: query["include"], Exclude: query["exclude"],
		Files: query.Get("files"), Cameras: query.Get("cameras"), From: period.From, To: period.To,
	}, err
}

// Results streams a job's results as items. The last message is an end or an error.
func (s *Service) Results(c *gin.Context) (web.Reply, error) {
	if hasDir, err := hasCheckpointDir(c); err != nil {
		return web.Reply{}, err
	} else if hasDir {
		return s.answers(c)
	}

	query, err := web.QueryOf(c)
	chosen, badSelection := selectionOf(query)
	withPartial, badPartial := web.ParseFlag(query, "partial")
	missingInputs, badMissing := web.ParseFlag(query, "missing_inputs")
	scans, badScan := web.ParseFlag(query, "scan")
	if err := web.FirstError(err, badSelection, badPartial, badMissing, badScan); err != nil {
		return web.Reply{}, err
	}

	wanted := jobs.ResultsQuery{Selection: chosen, MissingInputs: missingInputs, NoScan: query.Has("scan") && !scans}
	if query.Has("format") {
		return s.resultsCSV(c, query, wanted)
	}
	wanted.After, wanted.Partial = query.Get("after"), withPartial
	wanted.Inputs, wanted.Key = jobs.WantedInputs(query.Get("inputs")), query.Get("key")

	return scanJob(s, c, func(ctx context.Context, id jobs.ID, scope jobs.Scope) (any, error) {
		return nil, s.sendItems(c, func(send func(*jobwire.Message) error) error {
			return s.jobs.Results(ctx, id, scope, wanted, send)
		})
	})
}

// Sample streams some of the inputs that a job would have, as Results does. The job need not exist.
func (s *Service) Sample(c *gin.Context) (web.Reply, error) {
	id, badID := jobOf(c)
	query, err := web.QueryOf(c)
	chosen, badSelection := selectionOf(query)
	if err := web.FirstError(badID, err, badSelection); err != nil {
		return web.Reply{}, err
	}

	hello := &jobwire.Hello{Folder: query.Get("folder"), JobSelection: chosen}
	if query.Has("fps") {
		hello.Frames = &jobwire.Frames{}
	}
	count, _ := strconv.Atoi(query.Get("n")) // Sample refuses 0

	return s.scan(c, func(ctx context.Context) (any, error) {
		return nil, s.sendItems(c, func(send func(*jobwire.Message) error) error {
			return s.jobs.Sample(ctx, id, scopeOf(c), hello, count, send)
		})
	})
}

// sendItems returns the error of list if that has sent nothing. Otherwise it is the last message.
func (s *Service) sendItems(c *gin.Context, list func(send func(*jobwire.Message) error) error) error {
	out := bufio.NewWriterSize(web.NewSender(c.Writer, func() { c.Header("Content-Type", "application/octet-stream") }), 64<<10)
	c.Header(jobwire.HeaderFeatures, jobwire.Features)
	hasItems := false

	err := list(func(m *jobwire.Message) error {
		hasItems = true
		return jobwire.Write(out, m)
	})
	if err != nil && !hasItems {
		return err
	}

	if err != nil {
		jobwire.Write(out, &jobwire.Message{Op: jobwire.OpError, Error: s.cfg.Web.ToWire(c, err)})
	}
	return out.Flush()
}
