package backup

import (
	"cmp"
	"context"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// Job is one scheduled backup.
type Job struct {
	Name JobName
	// Instant is the scheduled time in whole seconds, not the current time. It names the
	// backup.
	Instant time.Time
	FrameDB wire.FrameDBID
	// Identity is as in Options. Only backups with the same one count towards Keep.
	Identity string
	Store    *objects.Store
	// Repository is the destination.
	Repository *Repository
	// Keep is how many backups of the job stay; 0 keeps all.
	Keep int

	Selection   Selection
	SkipDamaged bool
	Links       Links
	Parallel    int
	Progress    func(Progress)
}

func (j Job) validate() error {
	if err := j.Name.Validate(); err != nil {
		return err
	}
	switch {
	case j.Instant.IsZero() || j.Instant.Nanosecond() != 0:
		return invalid("instant", "give a scheduled time, in whole seconds")
	case j.Keep < 0:
		return invalid("keep", "give at least 1, or 0 to keep all")
	}
	return nil
}

// Run ensures that a backup exists for the job's instant or a later one, then applies
// retention and sweeps. It is idempotent and may run on two agents at once;
// Report.Repeated is true if the backup already existed. After an error, call it again.
//
// Errors: those of Backup (except ErrAlreadyExists) and Sweep. If Report.Name is
// set, the backup itself succeeded.
func Run(ctx context.Context, j Job) (Report, error) {
	if err := j.validate(); err != nil {
		return Report{}, err
	}
	report, err := j.backup(ctx)
	if err != nil {
		return Report{}, err
	}
	if j.Keep > 0 {
		_, err = j.Repository.retain(ctx, j.FrameDB, j.Identity, j.Name, j.Keep)
	}
	_, sweepErr := j.Repository.Sweep(ctx, j.FrameDB)
	return report, cmp.Or(err, sweepErr)
}

// backup makes the job's backup unless it already exists.
func (j Job) backup(ctx context.Context) (Report, error) {
	report, found, err := j.findExisting(ctx)
	if found || err != nil {
		return report, err
	}
	report, err = j.Repository.Backup(ctx, j.FrameDB, j.Store, Options{
		Name: j.Name.At(j.Instant), Selection: j.Selection, SkipDamaged: j.SkipDamaged, Parallel: j.Parallel, Progress: j.Progress,
		Links: j.Links, Identity: j.Identity, job: j.Name, instant: j.Instant.UTC(),
	})
	if wire.CodeOf(err) != wire.CodeAlreadyExists {
		return report, err
	}
	if existing, found, ferr := j.findExisting(ctx); found || ferr != nil {
		return existing, ferr
	}
	return Report{}, err // a backup of another kind has this name
}

// findExisting looks for an existing backup of this instant or a later one.
func (j Job) findExisting(ctx context.Context) (Report, bool, error) {
	all, err := j.Repository.List(ctx, j.FrameDB)
	if err != nil {
		return Report{}, false, err
	}
	s, found := firstSince(all, j.Name, j.Instant)
	return Report{Summary: s, Repeated: found}, found, nil
}
