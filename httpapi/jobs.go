package httpapi

import (
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	jobapi "github.com/framedb/framedb/internal/jobs/api"
	"github.com/framedb/framedb/internal/jobs/api/directoryapi"
	"github.com/framedb/framedb/internal/jobs/keyloan"
	"github.com/framedb/framedb/raftstore/state"
)

// JobsConfig is the part of Config that only jobs use. Its fields are optional.
type JobsConfig struct {
	// JobWarning, if not empty, is one line that each run of a job shows to its user.
	JobWarning string
	// Loans takes the AWS credentials that programs lend. Only a personal agent has it.
	Loans *keyloan.Loans
}

// jobAreas holds the handlers of internal/jobs.
type jobAreas struct {
	jobs        *jobapi.Service
	directories *directoryapi.Service
}

func newJobAreas(cfg *Config, s *sharedDeps) jobAreas {
	return jobAreas{
		jobs: jobapi.New(jobapi.Config{
			Node: cfg.Node, View: func() *state.View { return cfg.Store.View() }, Alive: s.control.Alive, Buckets: cfg.Buckets, Logger: cfg.Logger,
			Store: func(id wire.FrameDBID) *objects.Store { return cfg.Objects.Store(id) }, Web: s.web, Guard: s.guard, Stopping: s.stopping,
			Warning: cfg.JobWarning, Loans: cfg.Loans, Forward: s.control.ForwardGet, IsPersonal: cfg.IsPersonal,
		}),
		directories: directoryapi.New(directoryapi.Config{
			Node: cfg.Node, View: func() *state.View { return cfg.Store.View() }, Control: s.control, Buckets: cfg.Buckets, IsPersonal: cfg.IsPersonal,
		}),
	}
}

func (s *Server) jobRoutes() []web.Route {
	return []web.Route{
		web.Admin.Post(keyloan.Path, s.jobs.BorrowKeys).WithoutBody(),
		web.Reader.Get("/v1/directories", s.directories.FindDirectory),
		web.Admin.Post("/v1/directories", web.Strict(s.directories.LinkDirectory, "path", "file_id")),

		web.Reader.Get("/v1/framedbs/:framedb_id/outcomes", s.jobs.ObjectOutcomes).Narrow(web.InstanceInPath),

		web.Reader.Get("/v1/jobs", s.jobs.ListJobs).Narrow(web.AnyScope),
		web.Reader.Get("/v1/jobs/:bucket/:name", s.jobs.GetJob).Narrow(s.jobs.BucketInPath),
		web.Writer.Delete("/v1/jobs/:bucket/:name", s.jobs.RemoveJob).Narrow(s.jobs.BucketInPath),
		web.Reader.Get("/v1/jobs/:bucket/:name/results", s.jobs.Results).Narrow(s.jobs.BucketInPath),
		web.Reader.Get("/v1/jobs/:bucket/:name/outcomes", s.jobs.SearchOutcomes).Narrow(s.jobs.BucketInPath),
		web.Reader.Get("/v1/jobs/:bucket/:name/backlog", s.jobs.GetBacklog).Narrow(s.jobs.BucketInPath),
		web.Reader.Get("/v1/jobs/:bucket/:name/sample", s.jobs.Sample).Narrow(s.jobs.BucketInPath),
		web.Writer.Get("/v1/jobs/:bucket/:name/work", s.jobs.Work).Narrow(s.jobs.BucketInPath),
		web.Writer.Post("/v1/jobs/:bucket/:name/retry", web.Strict(s.jobs.RetryJob)).Narrow(s.jobs.BucketInPath),
		web.Writer.Post("/v1/jobs/:bucket/:name/redo", web.Strict(s.jobs.RedoJob)).Narrow(s.jobs.BucketInPath),
		web.Writer.Post("/v1/jobs/:bucket/:name/prune", s.jobs.PruneJob).WithoutBody().Narrow(s.jobs.BucketInPath),

		web.Anyone.Get("/v1/framedbs/:framedb_id/job-link", s.jobs.Link).OnlyForAgents(),
	}
}
