package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// statusJobsWait bounds how long `status` waits for the jobs, whose counts cost a listing of their folders.
const statusJobsWait = 3 * time.Second

// statusJobs is what the status screen says of the jobs.
type statusJobs struct {
	list []wire.Job
	// areLate is true if they were not counted in time.
	areLate bool
}

// fetchStatusJobs returns no error, because `status` is needed most when something is broken, and its findings name that.
func (s *session) fetchStatusJobs(ctx context.Context, st *wire.Status) statusJobs {
	isReadyBucket := func(p wire.PersistentInstance) bool { return p.Bodies != nil && p.Status.Phase == wire.PhaseReady }
	if !slices.ContainsFunc(st.Storage, isReadyBucket) {
		return statusJobs{}
	}

	ctx, cancel := context.WithTimeout(ctx, cmp.Or(s.jobsWait, statusJobsWait))
	defer cancel()

	all, err := s.client.Jobs(ctx, "")
	return statusJobs{list: all.Jobs, areLate: err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded)}
}

func (s *session) printStatusJobs(jobs statusJobs) {
	switch {
	case jobs.areLate:
		fmt.Fprintln(s.out, "\nthe jobs take longer to count; see framedb job list")
	case len(jobs.list) > 0:
		fmt.Fprintln(s.out)
		s.jobTable(worstFirst(jobs.list, jobUrgency)...)
		s.noteMore(len(jobs.list), "framedb job list")
	}
}

func jobUrgency(j *wire.Job) int {
	switch {
	case j.Failed > 0 || j.Stopped != "" || j.Paused != "":
		return 2
	case j.Left > 0 || j.Workers > 0:
		return 1
	}
	return 0
}
