package pool

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/replicawait"
	"github.com/framedb/framedb/internal/persistent/sqlconn"
)

// backend looks up the current location of an instance on every call.
type backend struct {
	pool   *Pool
	id     wire.FrameDBID
	hidden bool
}

var _ objects.Backend = (*backend)(nil)

// reopenAfter is the pause between attempts to open an unavailable instance.
const reopenAfter = 100 * time.Millisecond

// enter acquires the instance for one call, and leave releases it. enter retries an
// unavailable instance until ctx's deadline, or for Config.Patience if ctx has no
// deadline.
func (b *backend) enter(ctx context.Context) (*instance, error) {
	until, bounded := ctx.Deadline()
	if !bounded {
		until = time.Now().Add(b.pool.cfg.Patience)
	}
	var unavailable error
	for {
		// The count comes first, so that Drain misses no call that the Locator has admitted.
		b.pool.calls.begin(b.id)

		var o *instance
		place, err := b.pool.locate(ctx, b.id)
		if err == nil {
			o, err = b.pool.acquire(ctx, place)
		} else if !errors.As(err, &converting{}) || ctx.Err() != nil {
			b.pool.calls.end(b.id)
			return nil, err
		}
		if err != nil {
			b.pool.calls.end(b.id)
		}

		b.invalidate(err)
		b.pool.noteRefusal(b.id, err)
		err = b.explain(err)
		if unavailable != nil && ctx.Err() != nil && err != nil {
			return nil, fmt.Errorf("%w: %w", err, unavailable)
		}
		if !errors.Is(err, wire.ErrUnavailable) || b.pool.ctx.Err() != nil || time.Now().After(until) {
			return o, err
		}
		unavailable = err
		retry.Sleep(ctx, reopenAfter)
	}
}

func (b *backend) leave(o *instance, err error) {
	b.pool.calls.end(b.id)
	b.release(o, err)
}

// release is like leave, for a call that no longer counts as in progress.
func (b *backend) release(o *instance, err error) {
	b.invalidate(err)
	b.pool.noteRefusal(b.id, err)
	b.pool.release(o)
}

// explain adds the instance's ID, and its nodes that are down, to the error of a database that does not answer.
func (b *backend) explain(err error) error {
	if errors.Is(err, wire.ErrUnavailable) && b.pool.cfg.Outage != nil {
		if outage := b.pool.cfg.Outage(b.id); outage != "" {
			return fmt.Errorf("instance %q is unavailable, and its %s: %w", b.id, outage, err)
		}
	}
	if !errors.Is(err, wire.ErrUnavailable) || !sqlconn.IsConnectionError(err) {
		return err
	}
	return fmt.Errorf("instance %q does not answer: %w", b.id, err)
}

// invalidate drops the Locator's cached place after an error that a new address or
// password might fix.
func (b *backend) invalidate(err error) {
	doubter, ok := b.pool.cfg.Locator.(Doubter)
	if ok && (errors.Is(err, wire.ErrUnavailable) || errors.Is(err, wire.ErrForbidden)) {
		doubter.Doubt(b.id)
	}
}

func (b *backend) observe(key objects.Key, err error) {
	if b.pool.cfg.ObserveObject != nil && !b.hidden {
		b.pool.cfg.ObserveObject(b.id, key, err)
	}
}

// enterSpace is like enter, and also returns the backend of b's key space.
func (b *backend) enterSpace(ctx context.Context) (*instance, objects.Backend, error) {
	o, err := b.enter(ctx)
	if err != nil {
		return nil, nil, err
	}
	if !b.hidden {
		return o, o.backend, nil
	}
	hidden, err := o.backend.Hidden(ctx)
	if err != nil {
		b.leave(o, err)
		return nil, nil, b.explain(b.pool.causeOf(o, err))
	}
	return o, hidden, nil
}

// call runs f while the instance is acquired.
func call[T any](ctx context.Context, b *backend, f func(objects.Backend) (T, error)) (result T, err error) {
	o, db, err := b.enterSpace(ctx)
	if err != nil {
		return result, err
	}
	defer func() { b.leave(o, err) }()

	result, err = f(db)
	return result, b.explain(b.pool.causeOf(o, err))
}

func (b *backend) Hidden(context.Context) (objects.Backend, error) {
	return &backend{pool: b.pool, id: b.id, hidden: true}, nil
}

func (b *backend) Put(ctx context.Context, key objects.Key, src *objects.Source, opts objects.PutOptions) (objects.Info, error) {
	info, err := call(ctx, b, func(db objects.Backend) (objects.Info, error) {
		if opts.Replicas > 0 && !db.CanWaitForReplicas() {
			return objects.Info{}, replicawait.NotACluster()
		}
		return db.Put(ctx, key, src, opts)
	})
	if err == nil {
		b.observe(key, nil)
	}
	return info, err
}

// CanWaitForReplicas leaves the refusal to Put and Delete, which know the kind of the instance.
func (b *backend) CanWaitForReplicas() bool { return true }

// GetBatch leaves all keys to Open.
func (b *backend) GetBatch(context.Context, []objects.Key, int64) map[objects.Key]objects.Content {
	return nil
}

// Open keeps the instance open until the object is closed.
func (b *backend) Open(ctx context.Context, key objects.Key, opts objects.GetOptions) (objects.Object, error) {
	o, db, err := b.enterSpace(ctx)
	if err != nil {
		return nil, err
	}
	obj, err := db.Open(ctx, key, opts)
	b.observe(key, err)
	if err != nil {
		b.leave(o, err)
		return nil, b.explain(b.pool.causeOf(o, err))
	}

	b.pool.calls.end(b.id)
	return &object{Object: obj, backend: b, from: o}, nil
}

func (b *backend) Stat(ctx context.Context, key objects.Key) (objects.Info, error) {
	info, err := call(ctx, b, func(db objects.Backend) (objects.Info, error) { return db.Stat(ctx, key) })
	b.observe(key, err)
	return info, err
}

func (b *backend) List(ctx context.Context, opts objects.ListOptions) (objects.Page, error) {
	return call(ctx, b, func(db objects.Backend) (objects.Page, error) { return db.List(ctx, opts) })
}

func (b *backend) ListSorted(ctx context.Context, opts objects.ListOptions) (objects.Page, error) {
	return call(ctx, b, func(db objects.Backend) (objects.Page, error) { return db.ListSorted(ctx, opts) })
}

func (b *backend) Delete(ctx context.Context, key objects.Key, opts objects.DeleteOptions) error {
	_, err := call(ctx, b, func(db objects.Backend) (struct{}, error) {
		return struct{}{}, objects.New(db).DeleteWith(ctx, key, opts)
	})
	b.observe(key, err)
	return err
}

func (b *backend) DeleteBatch(ctx context.Context, keys []objects.Key) map[objects.Key]error {
	o, db, err := b.enterSpace(ctx)
	if err != nil {
		return map[objects.Key]error{keys[0]: err}
	}
	defer func() { b.leave(o, err) }()

	results := db.DeleteBatch(ctx, keys)
	for key, result := range results {
		if result != nil && !errors.Is(result, wire.ErrNotFound) {
			err = result
			results[key] = b.explain(b.pool.causeOf(o, result))
		}
		b.observe(key, results[key])
	}
	return results
}

// Sweep does not count for Drain, and a pause may interrupt it. The sweep of a bucket makes further
// calls, so it would wait for the pause while the pause waits for it.
func (b *backend) Sweep(ctx context.Context, ages objects.SweepAges) (swept objects.Swept, err error) {
	o, db, err := b.enterSpace(ctx)
	if err != nil {
		return objects.Swept{}, err
	}
	b.pool.calls.end(b.id)
	defer func() { b.release(o, err) }()

	swept, err = db.Sweep(ctx, ages)
	return swept, b.explain(b.pool.causeOf(o, err))
}

// Close does nothing, because the pool owns the connections.
func (b *backend) Close() error { return nil }

// object releases its instance when it is closed.
type object struct {
	objects.Object
	backend *backend
	from    *instance // nil once it was closed
	err     error
}

func (o *object) Next(ctx context.Context) ([]byte, error) {
	b, err := o.Object.Next(ctx)
	o.err = err
	return b, o.backend.explain(err)
}

func (o *object) Close() error {
	if o.from == nil {
		return nil
	}
	err := o.Object.Close()
	o.backend.release(o.from, o.err)
	o.from = nil
	return err
}
