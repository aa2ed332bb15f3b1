package sqlstore

import (
	"context"
	"errors"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

func (c catalog) Relink(ctx context.Context, current bodies.Entry, opts objects.PutOptions, progress func(int64)) (objects.Info, error) {
	if c.b.bucket.Linker == nil || !current.HasBody {
		return objects.Info{}, bodies.ErrNotRelinked
	}

	// The store validates the options, as for any put.
	opts.Size, opts.Checksum = nil, nil
	return objects.New(relinker{c.b, current, progress}).Put(ctx, current.Key, strings.NewReader(""), opts)
}

// relinker is a backend whose put keeps the body of the current version.
type relinker struct {
	*Backend
	current  bodies.Entry
	progress func(int64)
}

// Put takes the steps of putBody, with a link in place of the write.
func (r relinker) Put(ctx context.Context, key objects.Key, _ *objects.Source, opts objects.PutOptions) (objects.Info, error) {
	if err := opts.Check(true, r.current.Sum); err != nil {
		return objects.Info{}, err
	}
	if err := r.sparePages(ctx, key); err != nil {
		return objects.Info{}, err
	}

	sums, err := r.verifiedSums(ctx)
	if errors.Is(err, wire.ErrNotFound) {
		return objects.Info{}, bodies.ErrNotRelinked
	} else if err != nil {
		return objects.Info{}, err
	}

	u := &upload{b: r.Backend, key: key, opts: opts, sums: sums}
	if _, err := r.beginBodies(ctx, r.current.Size, u); err != nil {
		return objects.Info{}, err
	}

	info, err := r.linkAndCommit(ctx, u)
	if err != nil {
		u.abandonBody(ctx, err)
	}
	return info, err
}

// verifiedSums reads the body, because a new version would lose the mark of damage that a read leaves.
//
// Errors: ErrNotFound if the key has another version or none, ErrCorrupt.
func (r relinker) verifiedSums(ctx context.Context) ([]byte, error) {
	stored := catalog{r.Backend}
	if err := stored.Verify(ctx, r.current, r.progress); err != nil {
		return nil, err
	}

	record, err := stored.recordOf(ctx, r.current)
	return record.sums, err
}

func (r relinker) linkAndCommit(ctx context.Context, u *upload) (objects.Info, error) {
	if err := r.bucket.Linker.Link(ctx, r.current.Name, bodies.Name(u.version)); err != nil {
		r.log.Info("an object is copied, because its body cannot be linked", "bucket", r.bucket.ID, "key", u.key, "error", err)
		return objects.Info{}, bodies.ErrNotRelinked
	}

	m := meta{
		size: r.current.Size, sum: r.current.Sum, contentType: u.opts.ContentType, user: u.opts.User,
		swap: swap{old: version(r.current.Name)}, present: u.opts.Present, fixedExpiry: u.opts.Expires,
	}
	u.describeBody(&m)

	info, err := r.commit(ctx, u.key, &m, u.opts, nil, u.replaceWithBody(&m))
	if errors.Is(err, wire.ErrPrecondition) { // the condition has held for the version that was verified
		return objects.Info{}, bodies.ErrNotRelinked
	} else if err != nil {
		return objects.Info{}, err
	}

	u.writeRecord(ctx, &m)
	return info, nil
}
