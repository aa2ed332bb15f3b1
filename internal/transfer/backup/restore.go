package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// RestoreOptions configures a restore.
type RestoreOptions struct {
	// Selection chooses objects of the backup. The zero value selects all.
	Selection Selection
	// Overwrite replaces existing objects that differ. Otherwise they are counted as Kept.
	// An object that is known to be damaged is always replaced.
	Overwrite bool
	// IgnoreExpiry restores expired objects too, and sets no expiry on any restored object.
	// Otherwise each object keeps its original expiry time.
	IgnoreExpiry bool
	// Links are those of the destination. Objects in their folders cannot be restored.
	Links Links
	// Expiry has the destination's rules. An object that they cover is written even if it is there
	// already, so that its age counts from the restore.
	Expiry wire.ExpiryRules
	// Parallel and Progress are as in Options.
	Parallel int
	Progress func(Progress)

	withCatalog func(context.Context, func(bodies.Catalog) error) error // set by IntoBucket
}

// IntoBucket returns options with which the objects of a pack share their statements. withCatalog calls
// its argument with the catalog of the destination. This is no field, because a public package exposes those.
func IntoBucket(opts RestoreOptions, withCatalog func(context.Context, func(bodies.Catalog) error) error) RestoreOptions {
	opts.withCatalog = withCatalog
	return opts
}

// Restored is the result of a restore.
type Restored struct {
	// Objects and Bytes are the number and total size of the objects written.
	Objects, Bytes int64
	// Same counts the objects that already matched the backup.
	Same int64
	// Kept counts the existing objects that differ and were not replaced. FirstKept lists up
	// to maxSkipped of them.
	Kept      int64
	FirstKept []objects.Key
	// Expired counts the objects that were skipped because they have expired.
	Expired int64
	// Lost counts the objects that could not be restored. FirstLost lists up to maxSkipped of
	// them, apart from those whose keys a damaged manifest has lost. Both are empty if an outage of
	// S3 has ended the restore.
	Lost      int64
	FirstLost []Skipped
}

// Restore writes the objects of a backup into any instance. Each object appears intact or
// not at all. One that is damaged, or that the instance refuses, causes an error only after all
// others are restored. Objects that are not in the backup are left alone.
// After an error or a crash, call Restore again: it skips what was restored.
// A restored object keeps its expiry, but gets the time of the restore.
//
// Errors: ErrNotFound (the backup, or a key or a prefix of Selection in it), ErrCorrupt, ErrInvalidArgument,
// that of the first lost object (ErrConflict if it lies in a link), those of the store, and those of Repository.
func (r *Repository) Restore(ctx context.Context, id wire.FrameDBID, name Name, to *objects.Store, opts RestoreOptions) (_ Restored, err error) {
	defer func() { err = withTimeoutCode(err); r.metrics.countRun("restore", err) }()
	loc, h, err := r.open(ctx, id, name)
	if err != nil {
		return Restored{}, err
	}
	if opts.Selection, err = opts.Selection.normal(); err != nil {
		return Restored{}, err
	}
	if opts.Parallel, err = checkParallel(opts.Parallel); err != nil {
		return Restored{}, err
	}
	x := &restoreRun{repo: r, location: loc, head: h, store: to, opts: opts}
	x.tracker.report = opts.Progress
	if err := x.measure(ctx); err != nil {
		return Restored{}, loc.withRotMarked(ctx, err)
	}
	err = each(ctx, opts.Parallel, func(send func([]Entry) error) error {
		return loc.groups(ctx, h, opts.Selection.has, send)
	}, x.transferGroup)
	err = loc.withRotMarked(ctx, x.conclude(err))
	r.log.Info("restored", "framedb", id, "backup", name, "objects", x.result.Objects, "bytes", x.result.Bytes,
		"same", x.result.Same, "kept", x.result.Kept, "expired", x.result.Expired, "lost", x.result.Lost, "error", err)
	return x.result, err
}

// restoreRun is the state of one restore.
type restoreRun struct {
	repo     *Repository
	location location
	head     head
	store    *objects.Store
	opts     RestoreOptions
	tracker  tracker

	mu     sync.Mutex
	result Restored // under mu until all transfers have ended
	loss   error    // why the first object was lost; likewise
}

func (r *restoreRun) selected(f func(Entry) error) func(Entry) error {
	return func(e Entry) error {
		if !r.opts.Selection.has(e.Key) {
			return nil
		}
		return f(e)
	}
}

// measure computes the progress totals and checks that the selected keys and prefixes are in the
// backup. It reads the whole manifest before the restore changes anything.
func (r *restoreRun) measure(ctx context.Context) error {
	missing := map[objects.Key]bool{}
	for _, k := range r.opts.Selection.Keys {
		missing[k] = true
	}
	unmatched := slices.DeleteFunc(slices.Clone(r.opts.Selection.Prefixes), func(prefix string) bool { return prefix == "" })

	err := r.location.entries(ctx, r.head, r.selected(func(e Entry) error {
		delete(missing, e.Key)
		unmatched = slices.DeleteFunc(unmatched, func(prefix string) bool { return strings.HasPrefix(string(e.Key), prefix) })
		r.tracker.progress.TotalObjects++
		r.tracker.progress.TotalBytes += e.Size
		return nil
	}))

	// A damaged manifest may be the reason why a key is missing. Otherwise it is reported at the end.
	if _, isDamaged := errors.AsType[manifestDamage](err); err != nil && (!isDamaged || len(missing) > 0) {
		return err
	}
	for k := range missing {
		return wire.InField("keys", wire.Errorf(wire.CodeNotFound, "object %q is not in the backup %q", k, r.head.Name))
	}
	if err == nil && len(unmatched) > 0 {
		return errUnmatched(unmatched[0], "the backup "+string(r.head.Name))
	}
	return nil
}

// outcome is the result of restoring one object.
type outcome int

const (
	outcomeWritten outcome = iota
	outcomeSame
	outcomeKept
	outcomeExpired
)

// transfer restores one object. pack is nil unless the entry is packed.
func (r *restoreRun) transfer(ctx context.Context, e Entry, pack *packReader) error {
	if folder := r.opts.Links.folderOf(e.Key); folder != "" {
		r.lose(e.Key, errInLink(folder))
		r.tracker.add(Progress{Objects: 1, Bytes: e.Size})
		return nil
	}

	var o outcome
	var read int64 // bytes of this object already reported as progress
	err := withRetries(ctx, func() (err error) {
		if read > 0 {
			r.tracker.add(Progress{Bytes: -read})
			read = 0
		}
		o, err = r.restoreObject(ctx, e, pack, &read)
		return err
	})

	if ctx.Err() != nil && err != nil {
		return context.Cause(ctx)
	}

	switch {
	case err == nil:
		r.count(e, o)
	case concernsOneObject(err):
		r.lose(e.Key, err)
	default:
		return objectError(e.Key, err)
	}
	r.tracker.add(Progress{Objects: 1, Bytes: e.Size - read})
	return nil
}

// concernsOneObject reports whether other objects may be restored after this error.
func concernsOneObject(err error) bool {
	switch wire.CodeOf(err) {
	case wire.CodeCorrupt, wire.CodeChecksum, wire.CodeTooLarge:
		return true
	case wire.CodeInvalidArgument, wire.CodeConflict:
		return slices.Contains([]string{"", "key", "content_type", "user", "ttl", "size"}, wire.AsError(err).Field)
	}
	return false
}

func (r *restoreRun) lose(key objects.Key, cause error) {
	r.location.log.Warn("an object could not be restored", "backup", r.head.Name, "key", key, "error", cause)

	r.mu.Lock()
	defer r.mu.Unlock()

	r.result.Lost++
	r.loss = cmp.Or(r.loss, cause)
	if len(r.result.FirstLost) < maxSkipped {
		r.result.FirstLost = append(r.result.FirstLost, Skipped{Key: key, Why: cause.Error()})
	}
}

// conclude returns the error of a restore whose transfers have ended with err.
func (r *restoreRun) conclude(err error) error {
	if isServerFault(err) && r.location.rot.sawOutage.Load() {
		r.result.Lost, r.result.FirstLost = 0, nil // they may be the outage's first failures
		return err
	}

	if damage, ok := errors.AsType[manifestDamage](err); ok {
		// A prefix may have keys in any part. A part that measure has read may have failed since.
		done := r.tracker.snapshot()
		if len(r.opts.Selection.Prefixes) > 0 || done.Objects < done.TotalObjects {
			r.result.Lost += damage.objects
			return fmt.Errorf("%w. All others that are intact were restored", err)
		}

		r.location.log.Warn("a backup is damaged in a part that the restore does not need", "backup", r.head.Name, "error", err)
		err = nil
	}
	if err != nil || r.loss == nil {
		return err
	}

	return fmt.Errorf("%d of the objects could not be restored, and all others were; the first is %q: %w",
		r.result.Lost, r.result.FirstLost[0].Key, r.loss)
}

func (r *restoreRun) count(e Entry, o outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch o {
	case outcomeWritten:
		r.result.Objects++
		r.result.Bytes += e.Size
	case outcomeSame:
		r.result.Same++
	case outcomeKept:
		r.result.Kept++
		if len(r.result.FirstKept) < maxSkipped {
			r.result.FirstKept = append(r.result.FirstKept, e.Key)
		}
	case outcomeExpired:
		r.result.Expired++
	}
}

// restoreObject restores one object if necessary.
func (r *restoreRun) restoreObject(ctx context.Context, e Entry, pack *packReader, read *int64) (outcome, error) {
	if r.opts.IgnoreExpiry {
		e.Expires = time.Time{}
	}
	if !e.Expires.IsZero() && time.Until(e.Expires) <= 0 {
		return outcomeExpired, nil
	}
	cond := objects.Condition{IfAbsent: !r.opts.Overwrite}
	existing, err := r.store.Stat(ctx, e.Key)
	switch {
	case err == nil && matchesBackup(existing, e.Info) && !r.needsRepair(ctx, e):
		if !r.isUnderRule(e.Key) {
			return outcomeSame, nil
		}
		cond = objects.Condition{IfMatch: []objects.Sum{e.Sum}}
	case err == nil && !r.opts.Overwrite && bodies.IsBare(existing) && existing.Sum == e.Sum:
		cond = objects.Condition{IfMatch: []objects.Sum{e.Sum}}
	case err == nil && !r.opts.Overwrite:
		return outcomeKept, nil
	case wire.CodeOf(err) == wire.CodeCorrupt && !r.opts.Overwrite:
		if cond, err = r.whileDamaged(ctx, e.Key); err != nil {
			return 0, err
		}
	case err != nil && wire.CodeOf(err) != wire.CodeNotFound && wire.CodeOf(err) != wire.CodeCorrupt:
		return 0, err
	}
	body := &pieceReader{ctx: ctx, run: r, pieces: e.Pieces, read: read}
	defer body.close()
	if pack != nil {
		if body.rest, err = pack.bytesOf(ctx, e); err != nil {
			return 0, err
		}
		body.pieces = nil
		body.count()
	}

	_, err = r.store.Put(ctx, e.Key, body, objects.PutOptions{
		Size: &e.Size, Checksum: &e.Sum, ContentType: e.ContentType, User: e.User, Expires: e.Expires,
		Condition: cond,
	})
	if wire.CodeOf(err) == wire.CodePrecondition {
		return outcomeKept, nil // created since Stat
	}
	return outcomeWritten, err
}

func (r *restoreRun) isUnderRule(key objects.Key) bool {
	_, isCovered := r.opts.Expiry.Covering(string(key))
	return isCovered
}

// needsRepair reads an object that is to be overwritten by its key. Stat does not see all damage.
func (r *restoreRun) needsRepair(ctx context.Context, e Entry) bool {
	if _, isNamed := slices.BinarySearch(r.opts.Selection.Keys, e.Key); !isNamed || !r.opts.Overwrite {
		return false
	}

	existing, err := r.store.Get(ctx, e.Key, objects.GetOptions{})
	if err != nil {
		return true
	}
	defer existing.Close()

	_, err = existing.WriteTo(io.Discard)
	return err != nil || existing.Info().Sum != e.Sum
}

// whileDamaged returns a condition that holds until another writer replaces a damaged object. Such
// an object matches the checksum that a listing shows, which is zero if its metadata is damaged.
func (r *restoreRun) whileDamaged(ctx context.Context, key objects.Key) (objects.Condition, error) {
	absent := objects.Condition{IfAbsent: true}
	page, err := r.store.ListSorted(ctx, objects.ListOptions{Prefix: string(key), Limit: 1})
	if err != nil || len(page.Objects) == 0 || page.Objects[0].Key != key {
		return absent, err
	}

	// The listing may already show the other writer's version.
	if _, err := r.store.Stat(ctx, key); wire.CodeOf(err) != wire.CodeCorrupt {
		return absent, nil
	}
	return objects.Condition{IfMatch: []objects.Sum{page.Objects[0].Sum}}, nil
}

// expirySlack is how far two expiry times may differ and still match. A put with a TTL never hits one exactly.
const expirySlack = 10 * time.Second

// matchesBackup reports whether an existing object matches its backup. Foreign values have no
// metadata to compare.
func matchesBackup(existing, want objects.Info) bool {
	if existing.Sum != want.Sum || existing.Size != want.Size {
		return false
	}
	if want.Foreign {
		return true
	}
	off := existing.Expires.Sub(want.Expires).Abs()
	return existing.ContentType == want.ContentType && maps.Equal(existing.User, want.User) && off <= expirySlack
}

// pieceReader reads an object from S3. It verifies each piece before returning any of its
// bytes.
type pieceReader struct {
	ctx    context.Context // the context of the Put that calls Read
	run    *restoreRun
	pieces []piece
	buf    *[]byte
	rest   []byte
	read   *int64
}

func (p *pieceReader) Read(b []byte) (int, error) {
	if len(p.rest) == 0 {
		if len(p.pieces) == 0 {
			return 0, io.EOF
		}
		if err := p.next(); err != nil {
			return 0, err
		}
	}
	n := copy(b, p.rest)
	p.rest = p.rest[n:]
	return n, nil
}

func (p *pieceReader) next() (err error) {
	if p.buf == nil {
		p.buf = p.run.repo.bufs.Get().(*[]byte)
	}
	if p.rest, err = p.run.location.getPieceOrTwin(p.ctx, p.pieces[0], *p.buf); err != nil {
		return err
	}
	p.pieces = p.pieces[1:]
	p.count()
	return nil
}

// count reports the bytes that have just arrived.
func (p *pieceReader) count() {
	n := int64(len(p.rest))
	*p.read += n
	p.run.repo.metrics.addBytes("restore", n)
	p.run.tracker.add(Progress{Bytes: n, Transferred: n})
}

func (p *pieceReader) close() {
	if p.buf != nil {
		p.run.repo.bufs.Put(p.buf)
		p.buf, p.rest = nil, nil
	}
}
