package jobs

import (
	"context"
	"fmt"
	"slices"

	"github.com/framedb/framedb/internal/jobs/functions"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

func (w *workerControl) CompareFunction(ctx context.Context) *jobwire.Message {
	if w.function.Fingerprint == "" {
		return nil
	}
	if _, err := w.home(); err != nil {
		return nil // the join reports it
	}

	// The threads of a program connect together, and share one listing.
	d := w.definition
	key := fmt.Sprintf("%q", []string{w.Job.String(), w.Scope.String(), selectionKey(d.JobSelection), d.Version, w.function.Fingerprint})
	shared, _, _ := w.service.comparisons.Do(key, func() (any, error) { return w.findChange(ctx), nil })

	found := shared.(*functionChange)
	if found.kept == 0 {
		return nil
	}
	return &jobwire.Message{Op: jobwire.OpChanged, Kept: found.kept, Mixture: &jobwire.Mixture{Differences: found.differences}}
}

// findChange leaves out the buckets that do not answer, because the run does not wait for them either.
func (w *workerControl) findChange(ctx context.Context) *functionChange {
	change := &functionChange{function: w.function}
	members, _ := w.service.Members(w.Job.Bucket)
	members = w.service.withLiveOwners(members)

	stored := make([]storedDefinition, len(members))
	eachMember(ctx, members, func(ctx context.Context, i int) {
		ctx, cancel := context.WithTimeout(ctx, memberTimeout)
		defer cancel()

		stored[i], _ = w.service.bucket(members[i].ID).definition(ctx, w.Job.Name)
	})

	for i, member := range members {
		d := stored[i].withVersion(w.definition.Version).selecting(w.definition.JobSelection)
		if d.Folder != w.definition.Folder || !d.knowsOtherThan(w.function) {
			continue
		}

		err := change.count(ctx, selection{bucket: w.service.bucket(member.ID), definition: d, scope: w.Scope})
		if err != nil && ctx.Err() == nil {
			w.service.cfg.Logger.Warn("a worker's function was not compared with all results", "job", w.Job, "error", err)
		}
	}
	return change
}

// knowsOtherThan reports whether a different function has ever stored something under the job's version.
func (d *definition) knowsOtherThan(f functions.Function) bool {
	isOther := func(known functions.Function) bool {
		_, differ := functions.Compare(known, f)
		return differ && known.Version == d.Version
	}
	return isOther(d.function(functions.Unknown)) || slices.ContainsFunc(d.Functions, isOther)
}

// functionChange counts the inputs that keep answers of functions other than a worker's.
type functionChange struct {
	function    functions.Function
	kept        int64
	differences []string
}

func (c *functionChange) count(ctx context.Context, sel selection) error {
	d := sel.definition
	saved, err := sel.authorsOfSaved(ctx)
	if err != nil {
		return err
	}

	return sel.pairs(ctx, func(p pair) error {
		var authors functions.Authors
		isDone := d.isCurrent(p.result, p.input) || d.openFile(p) != nil

		// The saved rows of a finished table count too, because the run's scan may find that they are back.
		if d.Rows || (d.Parts && !isDone) {
			authors = saved[savedPrefix(d.Name, p.input.Key)]
		}
		if isDone || (p.result != nil && d.mayReuse(p.result)) {
			authors = authors.With(authorsOf(p.result)...)
		}

		c.add(d, authors)
		return nil
	})
}

func (c *functionChange) add(d *definition, authors functions.Authors) {
	isKept := false
	for _, author := range authors {
		if names, differ := functions.Compare(d.function(author), c.function); differ {
			c.differences, isKept = functions.Union(c.differences, names), true
		}
	}

	if isKept {
		c.kept++
	}
}

// authorsOfSaved returns the authors of the version's saved answers, by their savedPrefix.
func (s selection) authorsOfSaved(ctx context.Context) (map[string]functions.Authors, error) {
	name, all := s.definition.Name, map[string]functions.Authors{}

	for entry, err := range s.bucket.objects(ctx, jobwire.SavedFolder(name), "", nil) {
		if err != nil {
			return nil, err
		}
		if s.definition.isOfVersion(entry) {
			owner := ownerOfParts(name, entry.Key)
			all[owner] = all[owner].With(authorsOf(entry)...)
		}
	}
	return all, nil
}
