package sqlstore

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// maxSalvageKeys bounds each list of keys in a wire.BucketSalvage.
const maxSalvageKeys = 1000

// ErrFormerUntried is returned when the machine has kept a former database from being opened. That says nothing
// about its rows, so a rebuild must not go on without them.
var ErrFormerUntried = errors.New("the rebuild waits until it can read the former database")

// Former is the open database that a rebuild has set aside.
type Former struct {
	Server Server
	// Doubt says why it may lack rows without an error. It is usually empty.
	Doubt string
	// IsUnverified says that no checksum covers its pages. An object then counts only if both tables agree on it.
	IsUnverified bool
	Close        func()
}

// HasDamagedMetadata reports whether a page with the metadata of objects is known to be unreadable.
func (f Former) HasDamagedMetadata(ctx context.Context) bool {
	b, err := f.Server.bare(Config{PoolSize: 1})
	if err != nil {
		return false
	}
	defer b.Close()

	return slices.ContainsFunc([]string{visibleTables.metadata, hiddenTables.metadata}, func(table string) bool {
		return isDamagedPage(drain(b.db.QueryContext(ctx, "SELECT meta FROM "+table)))
	})
}

// Salvage copies the small objects that can be read from the bucket's former database. Call it after the last
// Add. It only reads that database, which nobody else may use. progress gets the number of objects so far.
//
// Errors: those of the new database, and ctx's. A failure of the former one is in the result.
func (r *Rebuilder) Salvage(ctx context.Context, former Former, progress func(objects int64)) (wire.BucketSalvage, error) {
	from, err := former.Server.bare(Config{PoolSize: 1, Patience: time.Second, Bucket: r.b.bucket})
	if err != nil {
		return wire.BucketSalvage{}, err
	}
	defer from.Close()

	if found, err := from.readStamp(ctx); err == nil && found.claim != bodies.Own {
		return wire.BucketSalvage{Incomplete: "the former database is not this bucket's"}, nil
	}

	visible := &salvage{from: from, to: r.b, isUnverified: former.IsUnverified, progress: progress}
	err = visible.run(ctx)
	visible.report.Incomplete = cmp.Or(former.Doubt, visible.report.Incomplete)

	// Hidden objects are work in progress, so their loss is not reported.
	if hasHidden, _ := from.hasRows(ctx, hiddenTables.rows); err == nil && hasHidden {
		var space objects.Backend
		if space, err = r.b.Hidden(ctx); err == nil {
			hidden := &salvage{
				from: &Backend{server: from.server, tables: hiddenTables}, to: space.(*Backend),
				isUnverified: former.IsUnverified, progress: func(int64) {},
			}
			err = hidden.run(ctx)
		}
	}
	return visible.report, err
}

// salvage copies one key space. Each object has a row in two tables, so what is unreadable in the walk of
// one table is looked up by the keys of the other.
type salvage struct {
	from, to     *Backend
	isUnverified bool
	progress     func(objects int64)
	report       wire.BucketSalvage
}

// targetError is a failure of the new database.
type targetError struct{ error }

func (s *salvage) run(ctx context.Context) error {
	s.report.LostDigests = map[string]string{}

	rows := tableWalk{b: s.from, table: s.from.rowTable(), byRowID: s.from.embedded != nil, visit: s.copyRows}
	metas := tableWalk{b: s.from, table: s.from.metaTable(), visit: s.copyMissing}

	err := errors.Join(rows.run(ctx), metas.run(ctx))
	slices.Sort(s.report.FirstLost)
	slices.Sort(s.report.FirstBare)

	switch failure, isOfTarget := errors.AsType[targetError](err); {
	case ctx.Err() != nil:
		return ctx.Err()
	case isOfTarget:
		return failure.error
	case err != nil:
		s.report.Incomplete = "the former database has failed: " + err.Error()
	case rows.hasGaps && metas.hasGaps:
		s.report.Incomplete = "the former database is damaged in both tables that have the keys"
	}
	return nil
}

// copyRows copies rows with their metadata, or without if that is lost.
func (s *salvage) copyRows(ctx context.Context, rows map[objects.Key][]byte) error {
	texts, _, err := s.from.readValues(ctx, s.from.metaTable(), slices.Collect(maps.Keys(rows)))
	if err != nil && !noSuchTable(err) {
		return err
	}

	var found []*insertion
	for key, data := range rows {
		m, err := decodeMeta(texts[key])
		switch {
		case key.Validate() != nil:
		case err == nil && m.exists():
			found = appendIntact(found, key, data, m)
		case s.trustsAlone(data):
			found = append(found, s.bare(key, data))
		case s.isUnverified && texts[key] != nil: // copyMissing names it
		default:
			s.lose(key, meta{})
		}
	}
	return s.store(ctx, found)
}

// trustsAlone reports whether a row is known to be right without the checksum in its metadata.
func (s *salvage) trustsAlone(data []byte) bool {
	mayBeCutOff := s.from.embedded == nil && len(data)%pagePayload == 0
	return !mayBeCutOff && !s.isUnverified
}

func appendIntact(found []*insertion, key objects.Key, data []byte, m meta) []*insertion {
	if m.chunks > 0 || m.size != int64(len(data)) || m.sum != objects.SumOf(data) {
		return found
	}

	m.flaw = ""
	return append(found, &insertion{key: key, data: append([]byte{}, data...), meta: &m}) // the driver sends nil as NULL
}

func (s *salvage) bare(key objects.Key, data []byte) *insertion {
	s.report.Bare++
	if len(s.report.FirstBare) < maxSalvageKeys {
		s.report.FirstBare = append(s.report.FirstBare, string(key))
	}

	m := &meta{
		version: newVersion(), size: int64(len(data)), sum: objects.SumOf(data), crc: crc32.ChecksumIEEE(data),
		user: map[string]string{bodies.BareEntry: "true"},
	}
	m.stamp(time.Now().UnixMilli(), 0)
	return &insertion{key: key, data: data, meta: m}
}

// lose reports an object. m is zero if its metadata is lost too.
func (s *salvage) lose(key objects.Key, m meta) {
	s.report.Lost++
	if len(s.report.FirstLost) == maxSalvageKeys {
		return
	}

	s.report.FirstLost = append(s.report.FirstLost, string(key))
	if m.exists() {
		s.report.LostDigests[string(key)] = bodies.Digest(m.info(key))
	}
}

// copyMissing looks up the rows of the objects that the new database lacks, and names those that are lost.
func (s *salvage) copyMissing(ctx context.Context, texts map[objects.Key][]byte) error {
	args := keyArguments[[]byte](slices.Collect(maps.Keys(texts)))
	stored, err := s.to.metasWhere(ctx, "k "+inList(args), args)
	if err != nil {
		return targetError{err}
	}
	for _, m := range stored {
		delete(texts, objects.Key(m.key))
	}

	rows, _, err := s.from.readValues(ctx, s.from.rowTable(), slices.Collect(maps.Keys(texts)))
	if err != nil && !noSuchTable(err) {
		return err
	}

	var found []*insertion
	for key, text := range texts {
		m, _ := decodeMeta(text) // no row matches the zero value
		before := len(found)
		if data, isRead := rows[key]; isRead {
			found = appendIntact(found, key, data, m)
		}
		if len(found) == before && !m.expired(time.Now().UnixMilli()) {
			s.lose(key, m)
		}
	}
	return s.store(ctx, found)
}

// store adds objects to the new database, unless a record has given their key a newer version.
func (s *salvage) store(ctx context.Context, found []*insertion) error {
	if len(found) == 0 {
		return nil
	}

	b, args := s.to, keyArguments[[]byte](keysOfRows(found))
	err := b.inTx(ctx, b.keepWaiting(ctx), "rebuild", func(ctx context.Context, tx *sql.Tx, _ bool) error {
		stored, _, err := b.selectMeta(ctx, tx, "k "+inList(args), args)
		if err != nil {
			return err
		}

		var metas, rows []any
		for _, in := range found {
			i := slices.IndexFunc(stored, func(old listed) bool { return old.key == string(in.key) })
			if i >= 0 && !(&Record{meta: *in.meta}).replaces(&stored[i].meta) {
				continue
			}
			if i >= 0 {
				if err := b.forgetObject(ctx, tx, &stored[i]); err != nil {
					return err
				}
			}

			metas = append(metas, []byte(in.key), in.meta.version[:], in.meta.expires, in.meta.encode())
			rows = append(rows, string(in.key), in.data)
		}

		if len(rows) == 0 {
			return nil
		}
		return b.insertInto(ctx, tx, len(rows)/2, metas, rows)
	})
	if err != nil {
		return targetError{err}
	}

	s.report.Objects += int64(len(found))
	s.progress(s.report.Objects)
	return nil
}

// forgetObject is like forgetVersion, and also deletes a row that an interrupted attempt has copied.
func (b *Backend) forgetObject(ctx context.Context, tx *sql.Tx, old *listed) error {
	if _, err := tx.StmtContext(ctx, b.stmt.dropRow).ExecContext(ctx, old.key, len(old.key)); err != nil {
		return err
	}
	return b.forgetVersion(ctx, tx, old)
}
