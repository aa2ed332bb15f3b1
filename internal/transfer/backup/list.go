package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// List returns the backups of an instance, oldest first. Unreadable backups have Damaged
// set.
func (r *Repository) List(ctx context.Context, id wire.FrameDBID) ([]Summary, error) {
	loc, err := r.locationOf(id)
	if err != nil {
		return nil, err
	}
	heads, err := loc.heads(ctx, id)
	if err != nil {
		return nil, err
	}
	all := make([]Summary, len(heads))
	for i, h := range heads {
		all[i] = h.Summary
	}
	return all, nil
}

// Stat returns the summary of one backup.
//
// Errors: ErrNotFound, ErrCorrupt.
func (r *Repository) Stat(ctx context.Context, id wire.FrameDBID, name Name) (Summary, error) {
	_, h, err := r.open(ctx, id, name)
	return h.Summary, err
}

// Entries calls f for each object of a backup, in no order, until f fails.
//
// Errors: ErrNotFound, ErrCorrupt, f's own.
func (r *Repository) Entries(ctx context.Context, id wire.FrameDBID, name Name, f func(Entry) error) error {
	loc, h, err := r.open(ctx, id, name)
	if err != nil {
		return err
	}
	return loc.entries(ctx, h, f)
}

func (r *Repository) open(ctx context.Context, id wire.FrameDBID, name Name) (location, head, error) {
	loc, err := r.locationOf(id)
	if err == nil {
		err = name.Validate()
	}
	if err != nil {
		return location{}, head{}, err
	}
	h, err := loc.readHead(ctx, id, name)
	return loc, h, err
}

// heads reads all heads, the oldest first.
func (l location) heads(ctx context.Context, id wire.FrameDBID) ([]head, error) {
	heads, _, err := l.headsAndMissing(ctx, id)
	return heads, err
}

// headsAndMissing is like heads. It also returns the names that S3 has listed, but then not found.
func (l location) headsAndMissing(ctx context.Context, id wire.FrameDBID) (heads []head, missing []Name, _ error) {
	for o, err := range l.medium.list(ctx, l.headKey("")) {
		if err != nil {
			return nil, nil, err
		}
		name := Name(o.key)
		if name.Validate() != nil {
			continue // FrameDB did not write this object
		}
		h, err := l.readHead(ctx, id, name)
		switch code := wire.CodeOf(err); {
		case code == wire.CodeNotFound && wire.AsError(err).Field == "":
			missing = append(missing, name)
			continue
		case code == wire.CodeCorrupt, code == wire.CodeConflict:
			h = head{Summary: Summary{Name: name, FrameDB: id, Damaged: err.Error()}, isNewer: code == wire.CodeConflict}
		case err != nil:
			return nil, nil, err
		}
		heads = append(heads, h)
	}
	slices.SortStableFunc(heads, func(a, b head) int {
		return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.Name, b.Name))
	})
	return heads, missing, nil
}

// latestOf returns the newest readable backup, or nil.
func latestOf(heads []head) *head {
	for i := range slices.Backward(heads) {
		if heads[i].Damaged == "" {
			return &heads[i]
		}
	}
	return nil
}

// Delete removes a backup, even a damaged one. Later sweeps free the pieces that no other
// backup uses, which may fail a restore in progress.
//
// Errors: ErrNotFound.
func (r *Repository) Delete(ctx context.Context, id wire.FrameDBID, name Name) error {
	loc, _, err := r.open(ctx, id, name)
	if code := wire.CodeOf(err); err != nil && code != wire.CodeCorrupt && code != wire.CodeConflict {
		return err
	}
	if err := loc.medium.Delete(ctx, loc.headKey(name)); err != nil {
		return err
	}
	r.log.Info("backup deleted", "framedb", id, "backup", name)
	return nil
}

// retain deletes the old backups of a job and returns their names. keep is the number of
// recent backups to retain. Backups that are empty or that skipped damaged objects are
// counted separately against the same limit, so they never displace a full backup. retain
// ignores manual backups, unreadable backups, and backups of other jobs or of another
// identity. It goes on behind a backup that S3 refuses to delete.
//
// Errors: ErrInvalidArgument with Field "keep" or "job".
func (r *Repository) retain(ctx context.Context, id wire.FrameDBID, identity string, job JobName, keep int) ([]Name, error) {
	if keep < 1 {
		return nil, invalid("keep", "give at least 1")
	}
	if err := job.Validate(); err != nil {
		return nil, err
	}
	all, err := r.List(ctx, id)
	if err != nil {
		return nil, err
	}

	all = slices.DeleteFunc(all, func(s Summary) bool { return s.Identity != identity })

	var deleted []Name
	var first error
	for _, s := range surplus(all, job, keep) {
		err := r.Delete(ctx, id, s.Name)
		if err == nil || wire.CodeOf(err) == wire.CodeNotFound {
			deleted = append(deleted, s.Name)
			continue
		}

		first = cmp.Or(first, fmt.Errorf("backup %q: %w", s.Name, err))
		if isServerFault(err) || ctx.Err() != nil {
			break
		}
	}
	return deleted, first
}

// surplus decides what retain deletes.
func surplus(all []Summary, job JobName, keep int) []Summary {
	ofThisJob := ofJob(all, job)
	partial := slices.DeleteFunc(slices.Clone(ofThisJob), Summary.isComplete)
	complete := slices.DeleteFunc(ofThisJob, func(s Summary) bool { return !s.isComplete() })
	return append(complete[:max(0, len(complete)-keep)], partial[:max(0, len(partial)-keep)]...)
}

// ofJob returns the readable backups of a job, sorted by instant.
func ofJob(all []Summary, job JobName) []Summary {
	ofThisJob := slices.DeleteFunc(slices.Clone(all), func(s Summary) bool { return s.Job != job || s.Damaged != "" })
	slices.SortStableFunc(ofThisJob, func(a, b Summary) int { return a.Instant.Compare(b.Instant) })
	return ofThisJob
}

// firstSince returns the job's first backup at or after instant.
func firstSince(all []Summary, job JobName, instant time.Time) (Summary, bool) {
	for _, s := range ofJob(all, job) {
		if !s.Instant.Before(instant) {
			return s, true
		}
	}
	return Summary{}, false
}
