package api

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/objectguard"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/jobs"
	"github.com/framedb/framedb/internal/lib/caller"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/personal"
)

// linkProtocol is the value of the header Upgrade between agents.
const linkProtocol = "framedb-job-link"

// Work serves a worker.
func (s *Service) Work(c *gin.Context) (web.Reply, error) {
	id, err := jobOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	if _, err := s.jobs.Members(id.Bucket); err != nil {
		return web.Reply{}, err
	}

	scope := web.ScopeOf(c)
	admit := func(ctx context.Context, bucket wire.FrameDBID, result io.Reader, size int64) (io.Reader, func(), error) {
		write := objectguard.Write{Scope: scope, Into: bucket, Size: size, From: objectguard.FromReserved}
		admitted, err := s.cfg.Guard.Admit(ctx, write)
		return admitted.Reader(result), admitted.Release, err
	}

	var warning string
	if c.Query("checkpoints") != "true" { // such a worker keeps its answers, whatever becomes of the results
		warning = cmp.Or(s.jobs.FindResultsElsewhere(c.Request.Context(), id, scopeOf(c)), s.warningFor(id.Bucket))
	}
	warning = personal.Advice(s.cfg.IsPersonal).Address(warning)

	defer web.WatchBusyPeer(c.Request)()
	return s.upgrade(c, jobwire.Protocol, warning, func(conn net.Conn, in *bufio.Reader) {
		ctx, cancel := context.WithCancel(s.cfg.Stopping)
		defer cancel()
		defer context.AfterFunc(web.Revoked(c), cancel)()

		s.jobs.Serve(ctx, jobs.Worker{
			Job: id, Conn: conn, In: in, Scope: scopeOf(c), Caller: caller.Of(c.Request.Context()),
			AllowsBucket: scope.Instance, Admit: admit,
		})
	})
}

// warningFor returns the line that a worker shows to its user, or "".
func (s *Service) warningFor(bucket wire.FrameDBID) string {
	for _, p := range s.cfg.View().PersistentInstances() {
		isMeant := p.Bodies != nil && (p.ID == bucket || p.Bodies.Set == bucket)
		if isMeant && s.cfg.Buckets != nil && s.cfg.Buckets.Folders().IsRestoreDue(p) {
			return "bucket " + string(p.ID) + " has lost results in a rebuild, and this job computes them again. " +
				"If a backup has them, stop the job and run framedb bucket repair " + string(p.ID)
		}
	}
	return s.cfg.Warning
}

// Link serves the agent of a worker.
func (s *Service) Link(c *gin.Context) (web.Reply, error) {
	bucket, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return web.Reply{}, err
	}

	row, found := s.cfg.View().Persistent(bucket)
	if !found || !row.Layout().IsBucket() || s.cfg.Buckets == nil {
		return web.Reply{}, wire.Errorf(wire.CodeUnavailable, "this agent knows no bucket %s", bucket)
	}

	return s.upgrade(c, linkProtocol, "", func(conn net.Conn, in *bufio.Reader) {
		s.jobs.ServeNotes(bucket, struct {
			io.Reader
			io.WriteCloser
		}{in, conn})
	})
}

// upgrade hands the connection to serve, which must close it.
func (s *Service) upgrade(c *gin.Context, protocol, warning string, serve func(net.Conn, *bufio.Reader)) (web.Reply, error) {
	if !strings.EqualFold(c.GetHeader("Upgrade"), protocol) || c.Request.ProtoMajor != 1 {
		return web.Reply{}, wire.Errorf(wire.CodeInvalidArgument, "this route needs HTTP/1.1 and the header Upgrade: %s; a proxy must pass that on", protocol)
	}

	done, err := s.cfg.Web.OpenStream()
	if err != nil {
		return web.Reply{}, err
	}
	defer done()

	extra := http.Header{jobwire.HeaderFeatures: {jobwire.Features}}
	if warning != "" {
		extra.Set(jobwire.HeaderWarning, warning)
	}

	conn, in, err := web.Upgrade(c, protocol, extra)
	if err != nil {
		return web.Reply{}, err
	}

	serve(conn, in)
	return web.Reply{Written: true}, nil
}
