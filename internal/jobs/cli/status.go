package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

// statusJobsWait bounds how long `status` waits for the jobs, whose counts cost a listing of their folders.
const statusJobsWait = 3 * time.Second

// statusJobs is what the status screen says of the jobs.
type statusJobs struct {
	list []wire.Job
	// unreachable has the buckets and sets whose jobs are missing from list.
	unreachable []wire.FrameDBID
	// areLate is true if they were not counted in time.
	areLate bool
}

// statusSection is the command.StatusSection of the jobs.
func statusSection(ctx context.Context, s *command.Session, st *wire.Status) (show func()) {
	counted := fetchStatusJobs(ctx, s, st)
	return func() { printStatusJobs(s, counted) }
}

func fetchStatusJobs(ctx context.Context, s *command.Session, st *wire.Status) statusJobs {
	isServingBucket := func(p wire.PersistentInstance) bool { return p.Layout().IsBucket() && findings.Answers(&p) }
	if !slices.ContainsFunc(st.Storage, isServingBucket) {
		return statusJobs{}
	}

	ctx, cancel := context.WithTimeout(ctx, cmp.Or(s.JobsWait, statusJobsWait))
	defer cancel()

	all, err := s.Client.Jobs(ctx, "")
	areLate := err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded)
	return statusJobs{list: all.Jobs, unreachable: all.Unreachable, areLate: areLate}
}

func printStatusJobs(s *command.Session, counted statusJobs) {
	switch {
	case counted.areLate:
		fmt.Fprintln(s.Out, s.Advice("\nthe jobs take longer to count; see framedb job list"))
	case len(counted.list) > 0:
		fmt.Fprintln(s.Out)
		jobTable(s, command.WorstFirst(counted.list, jobUrgency)...)
		s.NoteMore(len(counted.list), "framedb job list")
	}

	if len(counted.unreachable) > 0 {
		fmt.Fprintf(s.Out, s.Advice("\nthe jobs of %s cannot be counted; see framedb job list %s\n"), command.Join(counted.unreachable), counted.unreachable[0])
	}
}

func jobUrgency(j *wire.Job) int {
	switch {
	case j.Failed > 0 || j.Stopped != "" || j.Paused != "" || len(j.Unreachable) > 0:
		return 2
	case j.Left > 0 || j.Workers > 0:
		return 1
	}
	return 0
}
