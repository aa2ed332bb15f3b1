package jobs

import (
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/lib/caller"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

// On a personal agent, the workers of one job on S3 may have different credentials. A failure counts for all of
// them, so none is stored for an object that only some cannot read.

// callers returns the programs with whose credentials the job's listing may be made.
func (f *family) callers() []caller.ID {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.callersLocked()
}

func (f *family) callersLocked() (all []caller.ID) {
	for _, c := range f.coordinators {
		for _, w := range c.workers {
			all = append(all, w.caller)
		}
	}

	slices.Sort(all)
	return slices.Compact(all)
}

// reportForbidden is report for an object that S3 refuses to a worker. If another program of the job can read the
// object, the result is the error with which this worker ends.
func (c *coordinator) reportForbidden(w *worker, n notes.Note) error {
	asked, file := c.callers(), objects.Key(jobwire.FirstKey(string(n.Ref.Key)))
	for _, other := range asked {
		if other != w.caller && c.service.cfg.Links.CanRead(caller.With(c.ctx, other), n.Ref.Bucket, file) {
			return wire.InField("credentials", wire.Errorf(wire.CodeForbidden,
				"%s. Another program can read it, and continues the job", n.Cause.Message))
		}
	}
	c.report(w, n)

	c.mu.Lock()
	defer c.mu.Unlock()

	c.refused = asked
	c.retryRefusedLocked() // a program may have joined meanwhile
	return nil
}

// retryRefusedLocked begins a new run if a program has joined since S3 refused an object.
func (f *family) retryRefusedLocked() {
	isNew := func(id caller.ID) bool { return !slices.Contains(f.refused, id) }
	if f.refused != nil && slices.ContainsFunc(f.callersLocked(), isNew) {
		f.beginRunLocked()
	}
}
