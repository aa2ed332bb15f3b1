package backup

import (
	"context"
	"errors"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// groups is like entries, but calls f with one object, or with up to objects.MaxPage of one pack.
// isSelected may be nil for all objects.
func (l location) groups(ctx context.Context, h head, isSelected func(objects.Key) bool, f func([]Entry) error) error {
	var packed []Entry
	flush := func() error {
		group := packed
		if packed = nil; len(group) == 0 {
			return nil
		}
		return f(group)
	}

	err := l.entries(ctx, h, func(e Entry) error {
		switch {
		case isSelected != nil && !isSelected(e.Key):
			return nil
		case !e.isPacked():
			return f([]Entry{e})
		case len(packed) == objects.MaxPage, len(packed) > 0 && packed[0].Pieces[0] != e.Pieces[0]:
			if err := flush(); err != nil {
				return err
			}
		}

		packed = append(packed, e)
		return nil
	})

	if _, isDamaged := errors.AsType[manifestDamage](err); err == nil || isDamaged {
		if failure := flush(); failure != nil {
			return failure
		}
	}
	return err
}

// packReader reads one pack when its first object is needed.
type packReader struct {
	location location
	get      func(ctx context.Context, p piece, buf []byte) ([]byte, error)

	isRead bool
	data   []byte
	damage error
}

// bytesOf returns the verified bytes of an object. Those of a damaged pack may still be intact.
//
// Errors: ErrCorrupt, and those of Repository.
func (p *packReader) bytesOf(ctx context.Context, e Entry) ([]byte, error) {
	if err := p.load(ctx, e.Pieces[0]); err != nil {
		return nil, err
	}

	if end := *e.Offset + e.Size; end <= int64(len(p.data)) {
		if data := p.data[*e.Offset:end]; objects.SumOf(data) == e.Sum {
			return data, nil
		}
	}
	if p.damage != nil {
		return nil, p.damage
	}
	return nil, wire.Errorf(wire.CodeCorrupt, "its pack is intact, but does not match the object's checksum in the manifest")
}

func (p *packReader) load(ctx context.Context, pack piece) error {
	if p.isRead {
		return nil
	}

	data, err := p.get(ctx, pack, nil)
	if wire.CodeOf(err) == wire.CodeCorrupt {
		p.damage = err
		data, _, _ = p.location.medium.get(ctx, p.location.data()+pack.key(), nil, maxPiece)
	} else if err != nil {
		return err
	}

	p.data, p.isRead = data, true
	return nil
}

// transferGroup restores a result of groups.
func (r *restoreRun) transferGroup(ctx context.Context, group []Entry) error {
	if !group[0].isPacked() {
		return r.transfer(ctx, group[0], nil)
	}

	pack := &packReader{location: r.location, get: r.location.getPieceOrTwin}
	isDone := map[objects.Key]bool{}
	if r.opts.withCatalog != nil {
		// After an error, each object goes by itself, and so learns whether the error is its own.
		_ = r.opts.withCatalog(ctx, func(catalog bodies.Catalog) error { return r.restoreTogether(ctx, catalog, group, pack, isDone) })
	}

	for _, e := range group {
		if isDone[e.Key] {
			continue
		}
		if err := r.transfer(ctx, e, pack); err != nil {
			return err
		}
	}
	return nil
}

// restoreTogether handles the two common cases: an object is missing, or it is as in the backup.
func (r *restoreRun) restoreTogether(ctx context.Context, catalog bodies.Batches, group []Entry, pack *packReader, isDone map[objects.Key]bool) error {
	keys := make([]objects.Key, len(group))
	for i := range group {
		keys[i] = group[i].Key
	}
	existing, err := catalog.FindAll(ctx, keys)
	if err != nil {
		return err
	}

	var missing, same []Entry
	for _, e := range group {
		if r.opts.IgnoreExpiry {
			e.Expires = time.Time{}
		}
		isExpired := !e.Expires.IsZero() && time.Until(e.Expires) <= 0

		switch found, exists := existing[e.Key]; {
		case isDone[e.Key], isExpired, r.opts.Links.folderOf(e.Key) != "":
		case !exists:
			missing = append(missing, e)
		case !found.Damaged && matchesBackup(found.Info, e.Info) && !r.isUnderRule(e.Key):
			same = append(same, e)
		}
	}

	if err := r.confirmSame(ctx, catalog, same, isDone); err != nil {
		return err
	}
	return r.insert(ctx, catalog, missing, pack, isDone)
}

func (r *restoreRun) confirmSame(ctx context.Context, catalog bodies.Batches, entries []Entry, isDone map[objects.Key]bool) error {
	keys := make([]objects.Key, len(entries))
	for i := range entries {
		keys[i] = entries[i].Key
	}
	rows, err := catalog.ReadRows(ctx, keys)
	if err != nil {
		return err
	}

	for _, e := range entries {
		if objects.SumOf(rows[e.Key]) == e.Sum {
			isDone[e.Key] = true
			r.count(e, outcomeSame)
			r.tracker.add(Progress{Objects: 1, Bytes: e.Size})
		}
	}
	return nil
}

func (r *restoreRun) insert(ctx context.Context, catalog bodies.Batches, entries []Entry, pack *packReader, isDone map[objects.Key]bool) error {
	var swaps []bodies.SmallSwap
	var intact []Entry
	for _, e := range entries {
		data, err := pack.bytesOf(ctx, e)
		if wire.CodeOf(err) == wire.CodeCorrupt {
			continue
		} else if err != nil {
			return err
		}

		opts := objects.PutOptions{ContentType: e.ContentType, User: e.User, Expires: e.Expires}
		swaps = append(swaps, bodies.SmallSwap{Key: e.Key, Data: data, SwapOptions: bodies.SwapOptions{PutOptions: opts}})
		intact = append(intact, e)
	}
	if err := catalog.SwapAll(ctx, swaps); err != nil {
		return err
	}

	var size int64
	for _, e := range intact {
		isDone[e.Key] = true
		r.count(e, outcomeWritten)
		size += e.Size
	}
	r.repo.metrics.addBytes("restore", size)
	r.tracker.add(Progress{Objects: int64(len(intact)), Bytes: size, Transferred: size})
	return nil
}
