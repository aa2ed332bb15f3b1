package sqlstore

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// touchInterval is how often the upload of a body shows the sweep that it is alive.
const touchInterval = time.Minute

// putInBucket stores a small object as a row, and any other as a body.
func (u *upload) putInBucket(ctx context.Context) (objects.Info, error) {
	if err := u.src.AllowBucketSize(); err != nil {
		return objects.Info{}, err
	}
	if err := u.b.sparePages(ctx, u.key); err != nil {
		return objects.Info{}, err
	}
	if u.src.Announced() <= bodies.MaxInline {
		if err := u.fill(bodies.MaxInline + 1); err != nil {
			return objects.Info{}, err
		}
	}

	if u.fitsRow() && len(u.buf) <= bodies.MaxInline {
		return u.putRow(ctx)
	}
	return u.putBody(ctx)
}

// putBody announces the version, writes and syncs the body, and then commits. After a crash in
// between, the announcement leads the sweep to the body.
func (u *upload) putBody(ctx context.Context) (objects.Info, error) {
	room, err := u.b.beginBodies(ctx, u.src.Announced(), u)
	if err != nil {
		return objects.Info{}, err
	}

	var info objects.Info
	u.sums, err = u.writeBody(ctx, room)
	if err == nil {
		info, err = u.commitBody(ctx)
	}
	if err != nil {
		u.abandonBody(ctx, err)
	}
	return info, err
}

// beginBodies gives each upload an announced version, if size bytes fit in place of the first key.
// It returns how many bytes fit.
func (b *Backend) beginBodies(ctx context.Context, size int64, uploads ...*upload) (room int64, err error) {
	room, err = b.roomFor(ctx, uploads[0].key)
	if err != nil {
		return 0, err
	}
	if size > room {
		return 0, b.bucketFull()
	}
	if err := b.reserve(ctx, roomForParts, int64(len(uploads))*rowOverhead, 0); err != nil {
		return 0, err
	}

	versions, err := b.announce(ctx, len(uploads))
	for i, v := range versions {
		uploads[i].version = v
	}
	return room, err
}

// writeBody returns the checksums of the body's blocks.
func (u *upload) writeBody(ctx context.Context, room int64) ([]byte, error) {
	source := &bodySource{ctx: ctx, upload: u, r: io.MultiReader(bytes.NewReader(u.buf), u.src), room: room, touched: time.Now()}

	storeErr := u.sendBody(ctx, source, u.src.Announced(), func() bool { return source.begun })
	if err := cmp.Or(source.err, storeErr); err != nil {
		return nil, err
	}

	// The source checks the size and the checksum at its end, which a store that knows the size need not read.
	if n, err := io.Copy(io.Discard, source); err != nil {
		return nil, err
	} else if n > 0 {
		return nil, wire.Errorf(wire.CodeInternal, "the store has not taken the last %d bytes of %q", n, u.key)
	}
	return source.sums.Finish(), nil
}

// sendBody waits for an unavailable store, unless that has begun to read from r.
func (u *upload) sendBody(ctx context.Context, r io.Reader, size int64, hasBegun func() bool) (err error) {
	waitErr := u.b.awaitStore(ctx, func() error {
		if u.b.bucket.Members != nil {
			err = u.writeCopies(ctx, r, size)
		} else {
			err = u.b.bucket.Store.Write(ctx, bodies.Name(u.version), r, size)
		}
		if hasBegun() {
			return nil
		}
		return err
	})
	return cmp.Or(waitErr, err)
}

// bodySource is the object as a store reads it.
type bodySource struct {
	ctx     context.Context
	upload  *upload
	r       io.Reader
	room    int64 // the bytes that may follow
	touched time.Time

	sums  bodies.Summer
	begun bool
	err   error // why the object could not be read
}

func (s *bodySource) Read(p []byte) (int, error) {
	s.begun = true
	if s.err != nil {
		return 0, s.err
	}

	n, err := s.r.Read(p)
	s.sums.Write(p[:n])
	s.room -= int64(n)

	switch {
	case err != nil && err != io.EOF:
		s.err = fmt.Errorf("read the object: %w", err)
	case s.room < 0:
		s.err = s.upload.b.bucketFull()
	case s.ctx.Err() != nil:
		s.err = contextError(s.ctx, nil)
	case time.Since(s.touched) > touchInterval:
		s.err = s.touch()
	}
	if s.err != nil {
		return 0, s.err
	}
	return n, err
}

func (s *bodySource) touch() error {
	s.touched = time.Now()

	u := s.upload
	return u.b.withRetries(s.ctx, "touch", func(ctx context.Context) error {
		return u.claim(u.b.stmt.touch.ExecContext(ctx, u.version[:]))
	})
}

func (u *upload) commitBody(ctx context.Context) (objects.Info, error) {
	m := u.meta()
	u.describeBody(&m)

	in := &insertion{key: u.key, body: u, meta: &m, ttl: u.opts.TTL}
	if u.b.insert(ctx, in, u.opts.Condition) != inserted {
		if _, err := u.b.commit(ctx, u.key, &m, u.opts, in, u.replaceWithBody(&m)); err != nil {
			return objects.Info{}, err
		}
	}

	u.writeRecord(ctx, &m)
	return m.info(u.key), nil
}

// extents returns the data of the body's rows in framedb_chunks.
func (u *upload) extents() [][]byte { return slices.Collect(slices.Chunk(u.sums, extentSums)) }

func (u *upload) describeBody(m *meta) {
	m.version = u.version
	m.chunks, m.chunkSize, m.crc = len(u.extents()), extentSize, inBody
}

func (u *upload) replaceWithBody(m *meta) func(context.Context, *sql.Tx) error {
	return func(ctx context.Context, tx *sql.Tx) error {
		if err := u.attachBody(ctx, tx, m); err != nil {
			return err
		}

		_, err := tx.StmtContext(ctx, u.b.stmt.dropRow).ExecContext(ctx, string(u.key), len(u.key))
		return err
	}
}

// attachBody replaces the body's announcement with its checksums.
func (u *upload) attachBody(ctx context.Context, tx *sql.Tx, m *meta) error {
	if err := u.claim(tx.StmtContext(ctx, u.b.stmt.finish).ExecContext(ctx, u.version[:])); err != nil {
		return err
	}

	// The largest body has 1,024 rows. A round trip for each could outlast the commit's timeout.
	rows := u.extentValues(m)
	if len(rows) > chunkColumns {
		return u.b.insertMany(ctx, tx, u.b.putChunks, chunkColumns, rows)
	}
	_, err := tx.StmtContext(ctx, u.b.stmt.putChunk).ExecContext(ctx, rows...)
	return err
}

// extentValues returns the arguments of putChunks.
func (u *upload) extentValues(m *meta) (rows []any) {
	for n, sums := range u.extents() {
		rows = append(rows, u.version[:], n, m.extentSum(n, sums), sums)
	}
	return rows
}

// abandonBody hands the body of a failed put to the next sweep.
func (u *upload) abandonBody(ctx context.Context, cause error) {
	if !errors.Is(cause, wire.ErrConflict) {
		// The commit may have succeeded. It has then deleted the announcement, and nothing is marked.
		u.abandon(ctx)
		return
	}

	// Nothing was committed. The sweep may have given up the upload, and ended before the body was there.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonTimeout)
	defer cancel()
	if _, err := u.b.stmt.retire.ExecContext(ctx, u.version[:], 0); err != nil {
		u.b.log.Warn("the body of a failed put may stay", "error", err)
	}
}
