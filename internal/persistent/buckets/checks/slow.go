package checks

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/framedb/framedb/internal/persistent/bodies"
)

// SlowCheckPeriod is the time in which the owner reads all objects of a bucket.
const SlowCheckPeriod = 30 * 24 * time.Hour

// CheckSlowly reads the next objects, as many as have become due in the elapsed time. It keeps its
// position in the database, and reads no clock. It calls observe with each result of Verify.
//
// It stops after an object that it could not see. The next call goes on behind that one, so that
// one unreadable file does not hold up all others.
func CheckSlowly(ctx context.Context, catalog bodies.Checker, elapsed time.Duration, observe func(bodies.Entry, error)) error {
	bytes, err := catalog.Bytes(ctx)
	if err != nil || bytes <= 0 {
		return err
	}
	at, err := catalog.Position(ctx)
	if err != nil {
		return err
	}

	// A debt is bounded, because the large object that caused it may have been deleted since.
	share := min(float64(elapsed)/float64(SlowCheckPeriod), 1)
	at.Credit = max(at.Credit, -bytes) + int64(math.Ceil(share*float64(bytes)))

	err = spendCredit(ctx, catalog, &at, observe)
	at.Credit = min(at.Credit, 0) // after a failure, the next call must not read twice as much
	return errors.Join(err, catalog.SavePosition(ctx, at))
}

func spendCredit(ctx context.Context, catalog bodies.Checker, at *bodies.Position, observe func(bodies.Entry, error)) error {
	for wrapped := at.After == ""; at.Credit > 0; {
		entries, err := catalog.Entries(ctx, at.After, bodies.EntryPage)
		if err != nil || (len(entries) == 0 && wrapped) {
			return err
		}
		if len(entries) == 0 {
			at.After, wrapped = "", true
		}

		for _, entry := range entries {
			err := catalog.Verify(ctx, entry, func(int64) {})
			if ctx.Err() != nil {
				return ctx.Err()
			}

			observe(entry, err)
			at.After = entry.Key
			if !isVerdict(err) {
				return err
			}

			at.Credit -= entry.Size
			if at.Credit <= 0 {
				break
			}
		}
	}
	return nil
}
