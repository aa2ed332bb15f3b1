package backup

import (
	"context"
	"io"
	"sync"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// item is an object that is to be backed up.
type item struct {
	info  objects.Info // from a listing or from Stat
	named bool         // selected by key, so it must exist
}

// list calls f for each selected object, possibly more than once.
func (m *backupRun) list(ctx context.Context, f func(item) error) error {
	for _, k := range m.opts.Selection.Keys {
		info, err := m.store.Stat(ctx, k)
		if err != nil {
			return ofObject(k, err)
		}
		if err := f(item{info: info, named: true}); err != nil {
			return err
		}
	}
	for _, prefix := range m.opts.Selection.Prefixes {
		if err := m.listPrefix(ctx, prefix, f); err != nil {
			return err
		}
	}
	return nil
}

func (m *backupRun) listPrefix(ctx context.Context, prefix string, f func(item) error) error {
	opts := objects.ListOptions{Prefix: prefix}
	for {
		page, err := m.page(ctx, opts)
		if err != nil {
			return err
		}
		for _, info := range page.Objects {
			if err := f(item{info: info}); err != nil {
				return err
			}
		}
		if opts.Cursor = page.Next; opts.Cursor == "" {
			return nil
		}
	}
}

// page returns a page of the listing. All pages must come from the same server process.
//
// Errors: errMoved.
func (m *backupRun) page(ctx context.Context, opts objects.ListOptions) (page objects.Page, err error) {
	err = withRetries(ctx, func() (err error) {
		page, err = m.store.List(ctx, opts)
		return err
	})

	if wire.CodeOf(err) == wire.CodeConflict && wire.AsError(err).Field == "cursor" {
		return page, errMoved
	}
	if m.server == "" {
		m.server = page.Server
	}
	if err == nil && page.Server != m.server {
		return page, errMoved
	}
	return page, err
}

// checkServer checks that the server process has not changed since the listing. Otherwise
// a missing object may have been lost rather than deleted.
func (m *backupRun) checkServer(ctx context.Context) error {
	if m.server == "" {
		return nil
	}
	_, err := m.page(ctx, objects.ListOptions{Limit: 1})
	return err
}

// feed sends each object once, even if a Redis listing returns it twice.
func (m *backupRun) feed(ctx context.Context, send func(item) error) error {
	seen := map[objects.Sum]struct{}{} // hashes of keys: 16 bytes instead of up to 255
	return m.list(ctx, func(it item) error {
		id := objects.SumOf([]byte(it.info.Key))
		if _, twice := seen[id]; twice {
			return nil
		}
		seen[id] = struct{}{}
		return send(it)
	})
}

// transfer adds one object to the backup, or counts it as gone or skipped.
func (m *backupRun) transfer(ctx context.Context, it item) error {
	var e Entry
	key := it.info.Key
	err := withRetries(ctx, func() (err error) {
		e, err = m.entry(ctx, it.info)
		return err
	})

	ours := wire.AsError(err) == nil || wire.AsError(err).Field == "" || wire.AsError(err).Field == "key" // the error did not come from S3
	switch code := wire.CodeOf(err); {
	case err == nil:
		if err := m.body.add(ctx, e); err != nil {
			return err
		}
		m.tracker.add(Progress{Objects: 1})
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case code == wire.CodeNotFound && ours && !it.named:
		m.gone.Add(1)
	case code == wire.CodeInvalidArgument && ours && !it.named: // a foreign key that is not a valid object key
		m.skipped.add(key, err)
	case code == wire.CodeCorrupt && (m.opts.SkipDamaged || it.info.Damaged):
		m.skipped.add(key, err)
	default:
		return ofObject(key, err)
	}
	m.tracker.add(Progress{Objects: 1, Bytes: it.info.Size})
	return nil
}

// entry uploads the current version of an object, if S3 lacks it, and returns its manifest
// entry.
func (m *backupRun) entry(ctx context.Context, listed objects.Info) (Entry, error) {
	if e, ok, err := m.reuse(ctx, listed); ok || err != nil {
		return e, err
	}
	r, err := m.store.Get(ctx, listed.Key, objects.GetOptions{})
	if err != nil {
		return Entry{}, err
	}
	defer r.Close()
	info := r.Info()
	if pieces, ok := m.index.object(content{info.Sum, info.Size}); ok {
		m.count(info.Size, false)
		return Entry{info, pieces}, nil
	}
	pieces, done, err := m.send(ctx, r)
	if err != nil {
		m.tracker.add(Progress{Bytes: -done})
		if info.Foreign && wire.CodeOf(err) == wire.CodeCorrupt {
			// The checksum was computed a moment ago, so another program has written since.
			err = wire.Errorf(wire.CodeConflict, "another program keeps changing it: %v", err)
		}
		return Entry{}, err
	}
	return Entry{info, pieces}, nil
}

// reuse returns an object's entry without reading it, if S3 has all its pieces. It
// confirms with Stat, because a listing can miss other programs' writes.
func (m *backupRun) reuse(ctx context.Context, listed objects.Info) (e Entry, ok bool, err error) {
	if listed.Foreign || listed.Damaged {
		return Entry{}, false, nil
	}
	pieces, ok := m.index.object(content{listed.Sum, listed.Size})
	if !ok {
		return Entry{}, false, nil
	}
	info, err := m.store.Stat(ctx, listed.Key)
	if err != nil || info.Foreign || info.Sum != listed.Sum || info.Size != listed.Size {
		return Entry{}, false, err
	}
	m.count(info.Size, false)
	return Entry{info, pieces}, true, nil
}

// send reads an object and uploads the pieces that S3 lacks.
func (m *backupRun) send(ctx context.Context, r *objects.Reader) (pieces []piece, done int64, err error) {
	buf := m.repo.bufs.Get().(*[]byte)
	defer m.repo.bufs.Put(buf)
	for {
		n, err := io.ReadFull(r, *buf)
		if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
			return nil, done, err
		}
		if n > 0 {
			p, sent, err := m.upload(ctx, (*buf)[:n])
			if err != nil {
				return nil, done, err
			}
			pieces = append(pieces, p)
			done += int64(n)
			m.count(int64(n), sent)
		}
		if err != nil { // EOF: the reader has verified all bytes
			return pieces, done, nil
		}
	}
}

func (m *backupRun) count(n int64, sent bool) {
	d := Progress{Bytes: n}
	if sent {
		d.Moved = n
		m.repo.metrics.move("backup", n)
	}
	m.tracker.add(d)
}

// upload stores bytes unless S3 has them.
func (m *backupRun) upload(ctx context.Context, data []byte) (p piece, sent bool, err error) {
	c := contentOf(data)
	if p, ok := m.index.piece(c); ok {
		return p, false, nil
	}
	if p, err = m.place.putPiece(ctx, m.run, c, data); err != nil {
		return piece{}, false, err
	}
	m.index.add(p)
	return p, true, nil
}

// skips are the objects that were left out.
type skips struct {
	mu      sync.Mutex
	count   int64
	damaged int64
	first   []Skipped
}

func (s *skips) add(key objects.Key, why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count++
	if wire.CodeOf(why) == wire.CodeCorrupt {
		s.damaged++
	}
	if len(s.first) < maxSkipped {
		s.first = append(s.first, Skipped{Key: key, Why: why.Error()})
	}
}
