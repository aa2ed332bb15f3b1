package sqlstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
)

// Put stores an object as one row if it fits. A larger object is written in batches of
// parts, which a final commit makes visible. In a bucket it is written as a body.
func (b *Backend) Put(ctx context.Context, key objects.Key, src *objects.Source, opts objects.PutOptions) (objects.Info, error) {
	u := &upload{b: b, key: key, src: src, opts: opts, version: newVersion()}
	defer func() { b.bufs.Put(u.pooled) }()
	if b.bucket != nil {
		return u.putInBucket(ctx)
	}
	if err := u.fill(b.limits.Batch); err != nil {
		return objects.Info{}, err
	}
	if u.fitsRow() {
		info, err := u.putRow(ctx)
		if !errors.Is(err, wire.ErrTooLarge) {
			return info, err
		}
		// The server's limit is lower than it reported to Open, or has been lowered since.
		b.log.Warn("row too large for the server; storing the object in parts", "bytes", len(u.buf), "error", err)
	}
	info, err := u.putParts(ctx)
	if err != nil && u.chunks > 0 {
		u.abandon(ctx)
	}
	return info, err
}

// CanWaitForReplicas is false, because only a cluster has replicas.
func (b *Backend) CanWaitForReplicas() bool { return false }

// upload is the state of one Put.
type upload struct {
	b       *Backend
	key     objects.Key
	src     *objects.Source
	opts    objects.PutOptions
	version version
	swap    swap

	pooled *buffers.Buffer // holds buf
	buf    []byte          // bytes that were read and not stored yet, at most a batch
	ended  bool            // src has ended
	chunks int             // parts that were stored
	sums   []byte          // of the blocks of a written body

	holders copiesRecorder // the members that have synced that body
}

// firstBuffer is the size of the first buffer of an upload whose size is unknown.
const firstBuffer = 64 << 10

// fill reads from src until buf holds batch bytes or src ends.
func (u *upload) fill(batch int) error {
	if data, err := u.src.ReadInPlace(batch); err != nil {
		return fmt.Errorf("read the object: %w", err)
	} else if data != nil {
		u.buf, u.ended = data, true
		return nil
	}

	if u.pooled == nil {
		size := u.src.Announced()
		if size < 0 {
			size = firstBuffer
		}
		u.pooled = u.b.bufs.Get(int(min(size, int64(batch))))
	}
	u.buf = u.pooled.Bytes[:0]
	for len(u.buf) < batch {
		if old := u.pooled; len(u.buf) == cap(u.buf) {
			u.pooled = u.b.bufs.Get(min(2*len(u.buf), batch))
			u.buf = append(u.pooled.Bytes[:0], u.buf...)
			u.b.bufs.Put(old)
		}
		n, err := u.src.Read(u.buf[len(u.buf):min(cap(u.buf), batch)])
		u.buf = u.buf[:len(u.buf)+n]
		if err == io.EOF {
			u.ended = true
			return nil
		}
		if err != nil {
			return fmt.Errorf("read the object: %w", err)
		}
	}
	return nil
}

// fitsRow reports whether the object is stored as a row. Hidden objects prefer parts,
// because the visible objects can reuse the space that those leave in the table's file.
func (u *upload) fitsRow() bool {
	limit := u.b.limits.Row
	if u.b.tables == hiddenTables {
		limit = min(limit, u.b.limits.Chunk)
	}
	return u.ended && len(u.buf) <= limit
}

// putRow stores all of the object as the row of data_table.
func (u *upload) putRow(ctx context.Context) (objects.Info, error) {
	if err := u.b.reserve(ctx, roomForRows, int64(len(u.buf))+rowOverhead, 0); err != nil {
		return objects.Info{}, err
	}
	m := u.meta()
	m.crc = crc32.ChecksumIEEE(u.buf)
	in := &insertion{key: u.key, data: u.buf, meta: &m, ttl: u.opts.TTL}
	if u.b.insert(ctx, in, u.opts.Condition) == inserted {
		return m.info(u.key), nil
	}
	return u.b.commit(ctx, u.key, &m, u.opts, in, func(ctx context.Context, tx *sql.Tx) error {
		_, err := tx.StmtContext(ctx, u.b.stmt.putRow).ExecContext(ctx, string(u.key), u.buf)
		return tooLong(ctx, tx, len(u.buf), err)
	})
}

// tooLong converts err to ErrTooLarge if max_allowed_packet was lowered below n since
// Open. For a parameter sent in pieces, the server reports that only as the generic error
// 1105.
func tooLong(ctx context.Context, tx *sql.Tx, n int, err error) error {
	var me *mysql.MySQLError
	if !errors.As(err, &me) || me.Number != 1105 {
		return err
	}
	var packet int
	if tx.QueryRowContext(ctx, "SELECT @@max_allowed_packet").Scan(&packet) == nil && n > packet {
		return withCode(wire.CodeTooLarge, "the data exceeds the server's max_allowed_packet", err)
	}
	return err
}

// putParts stores the object in parts: what is in buf, and what is still to be
// read.
func (u *upload) putParts(ctx context.Context) (objects.Info, error) {
	for {
		if err := u.putBatch(ctx); err != nil {
			return objects.Info{}, err
		}
		if u.ended {
			break
		}
		if err := u.fill(u.b.limits.Batch); err != nil {
			return objects.Info{}, err
		}
	}
	m := u.meta()
	m.chunks, m.chunkSize = u.chunks, int64(u.b.limits.Chunk)
	return u.b.commit(ctx, u.key, &m, u.opts, nil, func(ctx context.Context, tx *sql.Tx) error {
		if err := u.claim(tx.StmtContext(ctx, u.b.stmt.finish).ExecContext(ctx, u.version[:])); err != nil {
			return err
		}
		_, err := tx.StmtContext(ctx, u.b.stmt.dropRow).ExecContext(ctx, string(u.key), len(u.key))
		return err
	})
}

func (u *upload) meta() meta {
	return meta{
		version: u.version, size: u.src.Size(), sum: u.src.Sum(),
		contentType: u.opts.ContentType, user: u.opts.User, swap: u.swap, present: u.opts.Present, fixedExpiry: u.opts.Expires,
	}
}

// putBatch stores the parts in buf in one transaction. Parts belong to this
// upload alone, so that a repetition changes nothing.
func (u *upload) putBatch(ctx context.Context) error {
	if err := u.b.reserve(ctx, roomForParts, int64(len(u.buf)), max(u.src.Announced()-u.src.Size(), 0)); err != nil {
		return err
	}
	stored := 0
	err := u.b.inTx(ctx, u.b.keepWaiting(ctx), "store parts", func(ctx context.Context, tx *sql.Tx, _ bool) error {
		if err := u.claim(u.enter(ctx, tx)); err != nil {
			return err
		}
		stored = 0
		putOne, putMany := tx.StmtContext(ctx, u.b.stmt.putChunk), tx.StmtContext(ctx, u.b.stmt.putChunks)
		for rest := slices.Collect(slices.Chunk(u.buf, u.b.limits.Chunk)); len(rest) > 0; {
			put, n := putOne, 1
			if len(rest) >= chunkBatch {
				put, n = putMany, chunkBatch
			}
			var args []any
			for _, part := range rest[:n] {
				sum := objects.SumOf(part)
				args = append(args, u.version[:], u.chunks+stored, sum[:], part)
				stored++
			}
			if _, err := put.ExecContext(ctx, args...); err != nil {
				return tooLong(ctx, tx, len(rest[0]), err)
			}
			rest = rest[n:]
		}
		return nil
	})
	if errors.Is(err, wire.ErrOutcomeUnknown) {
		// The object is not visible, whether or not these parts were committed.
		return wire.Errorf(wire.CodeUnavailable, "the database does not answer: %v", err)
	}
	u.chunks += stored
	return err
}

// enter registers the upload for the first batch, and refreshes the upload's timestamp for
// later batches. The row lock blocks a sweep until the transaction ends.
func (u *upload) enter(ctx context.Context, tx *sql.Tx) (sql.Result, error) {
	stmt := u.b.stmt.touch
	if u.chunks == 0 {
		stmt = u.b.stmt.begin
	}
	return tx.StmtContext(ctx, stmt).ExecContext(ctx, u.version[:])
}

// claim returns ErrConflict if the statement found no row for the upload.
func (u *upload) claim(res sql.Result, err error) error {
	if err != nil {
		return err
	}
	n, err := res.RowsAffected()
	if err == nil && n == 0 {
		return wire.Errorf(wire.CodeConflict, "the upload of %q was idle for too long and was discarded", u.key)
	}
	return err
}

// abandonTimeout limits the cleanup after a failed upload.
const abandonTimeout = 5 * time.Second

// abandon hands the parts to the next sweep at once. If it fails, the sweep
// finds them by their age.
func (u *upload) abandon(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonTimeout)
	defer cancel()
	const abandonSQL = "UPDATE framedb_uploads SET dead = 1, touched = 0 WHERE version = ?"
	if _, err := u.b.db.ExecContext(ctx, abandonSQL, u.version[:]); err != nil {
		u.b.log.Warn("an interrupted upload stays until it is swept", "error", err)
	}
}
