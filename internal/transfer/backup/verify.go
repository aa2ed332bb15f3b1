package backup

import (
	"context"
	"errors"
	"sync"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// VerifyOptions configures Verify. The fields have the same meaning as in Options.
type VerifyOptions struct {
	Parallel int
	Progress func(Progress)
}

// Verified is the result of Verify.
type Verified struct {
	Objects, Bytes int64 // intact objects and their size
	// Damaged counts the objects that cannot be restored. FirstDamaged lists up to maxSkipped
	// of them. Both are empty if an outage of S3 has ended the verification.
	Damaged      int64
	FirstDamaged []Skipped
}

// Verify reads all bytes of a backup and compares them with what was stored. It marks the damaged
// pieces, so that the next backup uploads their bytes again.
//
// Errors: ErrCorrupt if objects are damaged (Verified lists them), ErrNotFound, and those
// of Repository.
func (r *Repository) Verify(ctx context.Context, id wire.FrameDBID, name Name, opts VerifyOptions) (_ Verified, err error) {
	defer func() { err = withTimeoutCode(err); r.metrics.countRun("verify", err) }()
	loc, h, err := r.open(ctx, id, name)
	if err != nil {
		return Verified{}, err
	}
	if opts.Parallel, err = checkParallel(opts.Parallel); err != nil {
		return Verified{}, err
	}
	v := &verifyRun{repo: r, location: loc}
	v.tracker.report = opts.Progress
	v.tracker.progress.TotalObjects, v.tracker.progress.TotalBytes = h.Objects, h.Bytes
	err = each(ctx, opts.Parallel, func(send func([]Entry) error) error { return loc.groups(ctx, h, nil, send) }, v.verifyGroup)

	if isServerFault(err) && loc.rot.sawOutage.Load() {
		v.result.Damaged, v.result.FirstDamaged = 0, nil // they may be the outage's first failures
	} else if damage, ok := errors.AsType[manifestDamage](err); ok {
		v.result.Damaged += damage.objects
	} else if err == nil && v.result.Damaged > 0 {
		first := v.result.FirstDamaged[0]
		err = wire.Errorf(wire.CodeCorrupt, "%d objects of the backup %q of %q are damaged, the first is %q: %s. "+
			"Make a new backup, which uploads again what the instance still has", v.result.Damaged, name, id, first.Key, first.Why)
	}
	return v.result, loc.withRotMarked(ctx, err)
}

type verifyRun struct {
	repo     *Repository
	location location
	tracker  tracker

	mu     sync.Mutex
	result Verified // guarded by mu until all transfers have ended
}

func (v *verifyRun) verifyGroup(ctx context.Context, group []Entry) error {
	if !group[0].isPacked() {
		return v.count(group[0], v.read(ctx, group[0]))
	}

	pack := &packReader{location: v.location, get: v.location.getPiece}
	for _, e := range group {
		data, err := pack.bytesOf(ctx, e)
		v.repo.metrics.addBytes("verify", int64(len(data)))
		if err := v.count(e, err); err != nil {
			return err
		}
	}
	return nil
}

// count adds the outcome of reading one object; damage does not end the verification.
func (v *verifyRun) count(e Entry, err error) error {
	if err != nil && wire.CodeOf(err) != wire.CodeCorrupt {
		return objectError(e.Key, err)
	}
	v.tracker.add(Progress{Objects: 1, Bytes: e.Size, Transferred: e.Size})
	v.mu.Lock()
	defer v.mu.Unlock()
	if err == nil {
		v.result.Objects++
		v.result.Bytes += e.Size
		return nil
	}
	v.location.log.Warn("an object of a backup is damaged", "key", e.Key, "error", err)
	v.result.Damaged++
	if len(v.result.FirstDamaged) < maxSkipped {
		v.result.FirstDamaged = append(v.result.FirstDamaged, Skipped{Key: e.Key, Why: err.Error()})
	}
	return nil
}

func (v *verifyRun) read(ctx context.Context, e Entry) error {
	buf := v.repo.bufs.Get().(*[]byte)
	defer v.repo.bufs.Put(buf)
	hash := xxh3.New128()

	// All pieces are read, because the next backup would use a damaged one that is not marked.
	var damage error
	for _, p := range e.Pieces {
		data, err := v.location.getPiece(ctx, p, *buf)
		if wire.CodeOf(err) == wire.CodeCorrupt {
			damage = err
		} else if err != nil {
			return err
		}
		v.repo.metrics.addBytes("verify", int64(len(data)))
		hash.Write(data)
	}

	if damage != nil {
		return damage
	}
	if objects.Sum(hash.Sum128().Bytes()) != e.Sum {
		return wire.Errorf(wire.CodeCorrupt, "its pieces are intact, but do not match the object's checksum in the manifest")
	}
	return nil
}
