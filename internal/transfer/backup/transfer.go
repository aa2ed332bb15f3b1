package backup

import (
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// item is an object that is to be backed up.
type item struct {
	info  objects.Info // from a listing or from Stat
	named bool         // selected by key, so it must exist
	data  []byte       // the verified bytes, if the listing has brought them
}

// list calls f for each selected object, possibly more than once. withData asks for the bytes of small ones.
func (br *backupRun) list(ctx context.Context, withData bool, f func(item) error) error {
	for _, k := range br.opts.Selection.Keys {
		info, err := br.store.Stat(ctx, k)
		if wire.CodeOf(err) == wire.CodeCorrupt && br.opts.SkipDamaged {
			info = objects.Info{Key: k, Damaged: true} // transfer reads it again, and skips it
		} else if err != nil {
			return objectError(k, err)
		}
		if err := f(item{info: info, named: true}); err != nil {
			return err
		}
	}
	for _, prefix := range br.opts.Selection.Prefixes {
		if err := br.listPrefix(ctx, prefix, withData, f); err != nil {
			return err
		}
	}
	return nil
}

func (br *backupRun) listPrefix(ctx context.Context, prefix string, withData bool, f func(item) error) error {
	opts := objects.ListOptions{Prefix: prefix}
	isMatched := prefix == "" // an instance may be empty

	for {
		var batch objects.Prefetched
		if withData {
			opts.Prefetch = &batch
		}

		page, err := br.page(ctx, opts)
		if err != nil {
			return err
		}
		for _, info := range page.Objects {
			if info.Linked {
				continue
			}
			if err := f(item{info: info, data: batch.Data[info.Key]}); err != nil {
				return err
			}
		}

		isMatched = isMatched || len(page.Objects) > 0
		if page.Next == "" && !isMatched {
			return errUnmatched(prefix, string(br.id))
		}
		if page.Next == "" {
			return nil
		}
		opts = br.opts.Links.nextPage(prefix, page)
		if withData {
			opts.Limit = limitAfter(page)
		}
	}
}

// page returns a page of the listing. All pages must come from the same server process.
//
// Errors: errServerChanged.
func (br *backupRun) page(ctx context.Context, opts objects.ListOptions) (page objects.Page, err error) {
	err = withRetries(ctx, func() (err error) {
		page, err = br.store.List(ctx, opts)
		return err
	})

	if wire.CodeOf(err) == wire.CodeConflict && wire.AsError(err).Field == "cursor" {
		return page, errServerChanged
	}
	if br.server == "" {
		br.server = page.Server
	}
	if err == nil && page.Server != br.server {
		return page, errServerChanged
	}
	return page, err
}

// checkServer checks that the server process has not changed since the listing. Otherwise
// a missing object may have been lost rather than deleted.
func (br *backupRun) checkServer(ctx context.Context) error {
	if br.server == "" {
		return nil
	}
	_, err := br.page(ctx, objects.ListOptions{Limit: 1})
	return err
}

// feed sends each object once, even if a Redis listing returns it twice. The objects of a pack go together.
func (br *backupRun) feed(ctx context.Context, send func([]item) error) error {
	seen := map[objects.Sum]struct{}{} // hashes of keys: 16 bytes instead of up to 255
	packs := packer{send: send}

	err := br.list(ctx, br.repo.packs, func(it item) error {
		if isRedis := br.server != ""; isRedis {
			id := objects.SumOf([]byte(it.info.Key))
			if _, isDuplicate := seen[id]; isDuplicate {
				return nil
			}
			seen[id] = struct{}{}
		} else if br.repo.packs && it.fitsPack() {
			return packs.add(it)
		}
		return send([]item{it})
	})
	if err != nil {
		return err
	}
	return packs.flush()
}

// transfer adds one object to the backup, or counts it as gone or skipped.
func (br *backupRun) transfer(ctx context.Context, it item) error {
	var e Entry
	key := it.info.Key
	err := withRetries(ctx, func() (err error) {
		e, err = br.entry(ctx, it.info)
		return err
	})

	ours := wire.AsError(err) == nil || wire.AsError(err).Field == "" || wire.AsError(err).Field == "key" // the error did not come from S3
	switch code := wire.CodeOf(err); {
	case err == nil:
		if err := br.body.add(ctx, e); err != nil {
			return err
		}
		br.tracker.add(Progress{Objects: 1})
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case code == wire.CodeNotFound && ours && !it.named:
		br.gone.Add(1)
	case code == wire.CodeInvalidArgument && ours && !it.named: // a foreign key that is not a valid object key
		br.skipped.add(key, err)
	case code == wire.CodeCorrupt && ours && br.mayCarryOver(it):
		br.damaged.add(it.info, err)
		return nil
	case code == wire.CodeCorrupt && br.opts.SkipDamaged:
		br.skipped.add(key, err)
	case br.opts.SkipDamaged && ours && br.failsAlone(ctx, it, err):
		br.skipped.add(key, wire.Errorf(wire.CodeCorrupt, "it cannot be read: %v", err))
	case code == wire.CodeCorrupt:
		return errDamaged(key, err)
	default:
		return objectError(key, err)
	}
	br.tracker.add(Progress{Objects: 1, Bytes: it.info.Size})
	return nil
}

func errDamaged(key objects.Key, cause error) error {
	return fmt.Errorf("%w. To back up all other objects, give --skip-damaged", objectError(key, cause))
}

// failsAlone reports whether an object keeps failing while its instance answers, as a file does that
// cannot be opened. More than maxFaults of those in one backup are an outage.
func (br *backupRun) failsAlone(ctx context.Context, it item, err error) bool {
	if !transient(err) || wire.AsError(err).RetryAfter > 0 {
		return false
	}

	if _, err := br.store.List(ctx, objects.ListOptions{Limit: 1}); err != nil {
		return false
	}
	_, again := br.entry(ctx, it.info)
	return again != nil && wire.CodeOf(again) == wire.CodeOf(err) && br.unreadable.Add(1) <= maxFaults
}

// entry uploads the current version of an object, if S3 lacks it, and returns its manifest
// entry.
func (br *backupRun) entry(ctx context.Context, listed objects.Info) (Entry, error) {
	if e, ok, err := br.reuse(ctx, listed); ok || err != nil {
		return e, err
	}
	r, err := br.store.Get(ctx, listed.Key, objects.GetOptions{})
	if err != nil {
		return Entry{}, err
	}
	defer r.Close()
	info := r.Info()
	if info.Linked {
		return Entry{}, wire.Errorf(wire.CodeNotFound, "a link has taken its place")
	}
	if pieces, ok := br.index.object(content{info.Sum, info.Size}); ok {
		br.count(info.Size, false)
		return Entry{Info: info, Pieces: pieces}, nil
	}
	pieces, done, err := br.send(ctx, r)
	if err != nil {
		br.tracker.add(Progress{Bytes: -done})
		if info.Foreign && wire.CodeOf(err) == wire.CodeCorrupt {
			// The checksum was computed a moment ago, so another program has written since.
			err = wire.Errorf(wire.CodeConflict, "another program keeps changing it: %v", err)
		}
		return Entry{}, err
	}
	return Entry{Info: info, Pieces: pieces}, nil
}

// reuse returns an object's entry without reading it, if S3 has all its pieces. It
// confirms with Stat, because a listing can miss other programs' writes.
func (br *backupRun) reuse(ctx context.Context, listed objects.Info) (e Entry, ok bool, err error) {
	if listed.Foreign || lacksMetadata(listed) {
		return Entry{}, false, nil
	}
	pieces, ok := br.index.object(content{listed.Sum, listed.Size})
	if !ok {
		return Entry{}, false, nil
	}
	if listed.Damaged { // an earlier backup has the intact bytes, so this one can repair the object too
		listed.Damaged = false
		br.count(listed.Size, false)
		return Entry{Info: listed, Pieces: pieces}, true, nil
	}
	info, err := br.store.Stat(ctx, listed.Key)
	if err != nil || info.Foreign || info.Sum != listed.Sum || info.Size != listed.Size {
		return Entry{}, false, err
	}
	br.count(info.Size, false)
	return Entry{Info: info, Pieces: pieces}, true, nil
}

// lacksMetadata tells an object with damaged metadata from one with damaged bytes.
func lacksMetadata(listed objects.Info) bool { return listed.Damaged && listed.Modified.IsZero() }

// send reads an object and uploads the pieces that S3 lacks.
func (br *backupRun) send(ctx context.Context, r *objects.Reader) (pieces []piece, done int64, err error) {
	buf := br.repo.bufs.Get().(*[]byte)
	defer br.repo.bufs.Put(buf)
	for {
		n, err := io.ReadFull(r, *buf)
		if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
			return nil, done, err
		}
		if n > 0 {
			p, sent, err := br.upload(ctx, (*buf)[:n])
			if err != nil {
				return nil, done, err
			}
			pieces = append(pieces, p)
			done += int64(n)
			br.count(int64(n), sent)
		}
		if err != nil { // EOF: the reader has verified all bytes
			return pieces, done, nil
		}
	}
}

func (br *backupRun) count(n int64, sent bool) {
	d := Progress{Bytes: n}
	if sent {
		d.Transferred = n
		br.repo.metrics.addBytes("backup", n)
	}
	br.tracker.add(d)
}

// upload stores bytes unless S3 has them.
func (br *backupRun) upload(ctx context.Context, data []byte) (p piece, sent bool, err error) {
	c := contentOf(data)
	if p, ok := br.index.piece(c); ok {
		return p, false, nil
	}
	if p, err = br.location.putPiece(ctx, br.run, c, data); err != nil {
		return piece{}, false, err
	}
	br.index.add(p)
	return p, true, nil
}

// skipList are the objects that were left out.
type skipList struct {
	mu      sync.Mutex
	count   int64
	damaged int64
	first   []Skipped
}

func (s *skipList) add(key objects.Key, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count++
	if wire.CodeOf(cause) == wire.CodeCorrupt {
		s.damaged++
	}
	if len(s.first) < maxSkipped {
		s.first = append(s.first, Skipped{Key: key, Why: cause.Error()})
	}
}
