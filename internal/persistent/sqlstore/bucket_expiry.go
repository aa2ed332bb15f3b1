package sqlstore

import (
	"context"
	"database/sql"
	"slices"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

func (c catalog) Now(ctx context.Context) (time.Time, error) {
	now, err := list[int64](ctx, c.b, "SELECT "+c.b.dialect.now)
	if err != nil {
		return time.Time{}, err
	}
	return time.UnixMilli(now[0]), nil
}

// Expire may repeat a transaction whose COMMIT got no answer, because a deleted version never returns.
func (c catalog) Expire(ctx context.Context, due []bodies.Due, confirm func() error) (deleted int, err error) {
	b := c.b
	if b.mustSparePages() {
		return 0, wire.Errorf(wire.CodeUnavailable, "no rule deletes objects while the database has a damaged page: framedb status has the remedy")
	}

	err = b.inTx(ctx, b.keepWaiting(ctx), "sweep", func(ctx context.Context, tx *sql.Tx, _ bool) error {
		doomed, now, err := b.lockDue(ctx, tx, due)
		if err != nil {
			return err
		}

		for some := range slices.Chunk(doomed, expireBatch) {
			if err := b.dropExpired(ctx, tx, some, now); err != nil {
				return err
			}
		}

		deleted = len(doomed)
		return confirm()
	})
	if err != nil {
		return 0, err
	}
	return deleted, nil
}

// lockDue locks all keys, and returns the objects to delete and the server's time.
func (b *Backend) lockDue(ctx context.Context, tx *sql.Tx, due []bodies.Due) (doomed []listed, now int64, err error) {
	var keys []objects.Key
	for _, d := range due {
		keys = append(keys, d.Key)
		for _, derived := range d.Derived {
			keys = append(keys, derived.Key)
		}
	}
	slices.Sort(keys) // all transactions lock keys in this order

	current := make(map[objects.Key]listed, len(keys))
	for some := range keyLists(keys) {
		args := keyArguments[[]byte](some)
		metas, at, err := b.selectMeta(ctx, tx, "k "+inList(args)+b.dialect.forUpdate, args)
		if err != nil {
			return nil, 0, err
		}

		now = max(now, at)
		for _, m := range metas {
			current[objects.Key(m.key)] = m
		}
	}

	take := func(seen *bodies.Entry) bool {
		m, found := current[seen.Key]
		if !found || m.version != version(seen.Name) {
			return false
		}

		delete(current, seen.Key) // its bytes must count once
		doomed = append(doomed, m)
		return true
	}

	for _, d := range due {
		if !take(&d.Entry) {
			continue
		}
		for i := range d.Derived {
			take(&d.Derived[i])
		}
	}
	return doomed, now, nil
}
