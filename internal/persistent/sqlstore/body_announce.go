package sqlstore

import (
	"context"
	"slices"
	"strings"
	"time"
)

// announce returns n new versions, whose bodies the sweep will find. Concurrent calls share a statement.
//
// Each attempt has versions of its own, because the server may still run a failed statement later.
// A body that was announced again after its commit would be swept.
func (b *Backend) announce(ctx context.Context, n int) ([]version, error) {
	// The bodies of a batch share their announcement anyway, and should share their folder too.
	var spareLife time.Duration
	if n == 1 && b.bucket.SpareLife != nil {
		spareLife = b.bucket.SpareLife()
	}
	if spareLife > 0 {
		if spare, found, err := b.takeSpare(ctx, spareLife); err != nil {
			return nil, err
		} else if found {
			return []version{spare}, nil
		}
	}

	versions := make([]version, n)
	err := b.withRetries(ctx, "announce", func(ctx context.Context) error {
		return b.announcements.Do(ctx, "", versions, func(all [][]version) error {
			if spareLife > 0 {
				return b.spares.refill(spareLife, func(more int) ([]version, error) { return b.announceGroup(ctx, all, more) })
			}
			_, err := b.announceGroup(ctx, all, 0)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	return versions, nil
}

// announceGroup fills all with new versions, and returns some more.
func (b *Backend) announceGroup(ctx context.Context, all [][]version, more int) ([]version, error) {
	further := make([]version, more)
	all = append(slices.Clip(all), further)

	chooseVersions(all)
	return further, b.insertAnnouncements(ctx, slices.Concat(all...))
}

// chooseVersions gives all versions the same first byte. Their bodies then share a folder and its syncs.
func chooseVersions(all [][]version) {
	folder := newVersion()[0]

	for _, versions := range all {
		for i := range versions {
			versions[i] = newVersion()
			versions[i][0] = folder
		}
	}
}

func (b *Backend) insertAnnouncements(ctx context.Context, versions []version) error {
	if len(versions) == 1 {
		_, err := b.stmt.begin.ExecContext(ctx, versions[0][:])
		return err
	}

	for some := range slices.Chunk(versions, maxInserted) {
		args := make([]any, len(some))
		for i := range some {
			args[i] = some[i][:]
		}

		if _, err := b.db.ExecContext(ctx, b.beginUploads(len(some)), args...); err != nil {
			return err
		}
	}
	return nil
}

func (b *Backend) beginUploads(n int) string {
	row := "(?, 0, " + b.dialect.now + ")"
	return "INSERT INTO framedb_uploads (version, dead, touched) VALUES " + row + strings.Repeat(", "+row, n-1) +
		b.dialect.orReplace("touched")
}
