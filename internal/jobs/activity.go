package jobs

import (
	"cmp"
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
)

// maxListed bounds the objects in work, and the failures, that the status of a job names.
const maxListed = 100

// inspect answers notes.Inspect and notes.Refresh.
func (s *Service) inspect(ask notes.Note) *notes.JobActivity {
	all := &notes.JobActivity{}
	for _, c := range s.coordinatorsOf(ask.Job) {
		c.inspect(ask, all)
	}
	return all
}

func (c *coordinator) inspect(ask notes.Note, all *notes.JobActivity) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return
	}

	if ask.Kind == notes.Refresh {
		c.beginRunLocked()
		c.settleLocked()
	}

	summary, before := c.summaryLocked(), all.Job
	isSameScope := c.key.scope == scopeOfFolder(ask.Scope, c.definition.Folder).String()

	// The reason may name an object that the caller's token does not allow.
	if summary.Paused != "" && ask.Scope.Narrow && !isSameScope {
		summary.Paused = "workers with another token cannot go on; a token for all sources shows why"
	}

	isSameSelection := ask.Selection == nil || selectionKey(*ask.Selection) == c.key.selection
	if isSameScope && isSameSelection && c.key.shard.Count == 0 && !summary.Counting {
		all.Job, all.HasCounts = summary, true
	}
	all.Job.Workers = before.Workers + len(c.workers)
	all.Job.Paused = cmp.Or(before.Paused, summary.Paused)

	all.Job.InWork = before.InWork
	for _, work := range c.scheduler.InWork() {
		if len(all.Job.InWork) < maxListed && ask.Scope.Allows(work.Key) {
			all.Job.InWork = append(all.Job.InWork, wire.JobWork{
				Bucket: work.Bucket, Key: string(work.Key), Node: work.Node, RunningMS: time.Since(work.Since).Milliseconds(),
			})
		}
	}
}

// summaryLocked returns the job's counts, and the reason for a pause.
func (c *coordinator) summaryLocked() wire.Job {
	job := wire.Job{Bucket: c.key.Bucket, Name: c.key.Name, Version: c.definition.Version, Workers: len(c.workers)}
	job.Paused = c.writeError

	var found surveys
	var drifted drift
	for _, sc := range c.scanners {
		found = append(found, sc.survey)
		n := sc.countsLocked()
		n.addTo(&job)
		drifted.join(sc.linked.drift)
		job.Reused += sc.linked.reused
		job.Counting = job.Counting || !sc.isCounted || (sc.linked.scan != nil && !sc.linked.isKnown)
		job.Paused = cmp.Or(job.Paused, sc.trouble)
	}
	found.addTo(&job.JobProgress)
	job.Drift = drifted.String()
	job.Parts = c.partsLocked()

	// The lowest text, so that it does not change with the order of the map.
	for _, w := range c.workers {
		if w.paused != "" && c.scheduler.Holds(w.id) > 0 && (job.Paused == "" || w.paused < job.Paused) {
			job.Paused = w.paused
		}
	}

	job.Paused = cmp.Or(job.Paused, c.commonPauseLocked())
	return job
}

// commonPauseLocked returns the scheduler's reason if it lets all workers pause, or "".
func (c *coordinator) commonPauseLocked() (reason string) {
	for id := range c.workers {
		if reason = c.scheduler.Pause(id); reason == "" {
			break
		}
	}
	return reason
}

func (c *coordinator) summary() wire.Job {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.summaryLocked()
}

// askCoordinator sends notes.Inspect or notes.Refresh to the agent that coordinates a job.
func (s *Service) askCoordinator(ctx context.Context, ask notes.Note) (*notes.JobActivity, error) {
	home, err := s.home(ask.Job.Bucket)
	if err != nil {
		return nil, err
	}
	return s.askOwner(ctx, home, ask, memberTimeout)
}

// askOwner sends a note to the owner of a bucket, and returns the answer.
func (s *Service) askOwner(ctx context.Context, home *wire.PersistentInstance, ask notes.Note, limit time.Duration) (*notes.JobActivity, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	conn, err := s.dial(ctx, home)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, conn.Abort)()

	conn.Send(ask)
	answer, err := conn.Receive()
	switch {
	case err != nil:
		return nil, err
	case answer.Error != nil:
		return nil, answer.Error
	}
	return cmp.Or(answer.Activity, &notes.JobActivity{}), nil
}
