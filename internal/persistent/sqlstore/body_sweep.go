package sqlstore

import (
	"context"
	"slices"
	"time"

	"github.com/framedb/framedb/client/objects"
)

const (
	// sweepBodies is how many bodies share the statements and the syncs of one step.
	sweepBodies = 256
	// bodyAbandoned is how long the upload of a body may be silent; see touchInterval.
	bodyAbandoned = 15 * time.Minute
)

// sweepBucket replaces sweepUploads in a bucket. It removes a body only after the dead mark of its
// version is committed, and forgets the version only after the body is gone.
func (b *Backend) sweepBucket(ctx context.Context, rules sweepRules, s *objects.Swept) error {
	if rules.trusted != 0 {
		if err := b.giveUpUploads(ctx, min(rules.Abandoned, bodyAbandoned)); err != nil {
			return err
		}
	}

	removal := bodyRemoval{b: b, store: b.bucket.Store, swept: s}
	if b.bucket.Members != nil {
		removal.store = deadDebts{b}
	}
	for {
		dead, err := b.versionsOlder(ctx, true, min(rules.Replaced, b.bucket.Keep), removal.stuck)
		if err != nil {
			return err
		}
		if len(dead) == 0 {
			break
		}
		if err := removal.remove(ctx, dead); err != nil {
			return err
		}
	}

	if removal.stuck > 0 && !rules.Quick {
		b.log.Warn("bodies of deleted objects still take space", "bucket", b.bucket.ID, "bodies", removal.stuck, "first", removal.cause)
	}
	return nil
}

// giveUpUploads marks silent uploads as dead. Their commits fail from then on.
func (b *Backend) giveUpUploads(ctx context.Context, age time.Duration) error {
	silent, err := b.versionsOlder(ctx, false, age, 0)
	if err != nil || len(silent) == 0 {
		return err
	}

	if err := b.forgetLostCommits(ctx, silent); err != nil {
		return err
	}

	query := "UPDATE framedb_uploads SET dead = 1, touched = 0 WHERE version " + inList(silent) + " AND dead = 0 AND touched <= " + b.dialect.now + " - ?"
	_, err = b.change(ctx, query, append(silent, milliseconds(age))...)
	return err
}

// forgetLostCommits deletes the announcements of puts that may have been acknowledged, so their bodies become strays.
func (b *Backend) forgetLostCommits(ctx context.Context, silent []any) error {
	const forget = "DELETE FROM framedb_uploads WHERE dead = 0 AND version "

	if b.bucket.ForcedAt != nil {
		args := append(slices.Clip(silent), b.bucket.ForcedAt().UnixMilli())
		_, err := b.change(ctx, forget+inList(silent)+" AND touched <= ?", args...)
		return err
	}
	if b.bucket.Recorded == nil {
		return nil
	}

	// A record follows a commit. So a database that still has the announcement is an older copy.
	recorded, err := b.bucket.Recorded(namesOf(silent))
	if err != nil || len(recorded) == 0 {
		return err
	}
	versions := versionsOf(recorded)
	_, err = b.change(ctx, forget+inList(versions), versions...)
	return err
}

// versionsOlder returns versions of framedb_uploads, as arguments for a statement.
func (b *Backend) versionsOlder(ctx context.Context, dead bool, age time.Duration, skip int) ([]any, error) {
	query := "SELECT version FROM framedb_uploads WHERE dead = ? AND touched <= " + b.dialect.now + " - ? ORDER BY touched, version LIMIT ? OFFSET ?"
	return list[any](ctx, b, query, dead, milliseconds(age), sweepBodies, skip)
}
