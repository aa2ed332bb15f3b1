package sqlstore

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/fanout"
)

// This file has the puts and reads of a bucket whose members each keep all bodies.

const (
	// neededCopies is how many members must have synced a body before its commit.
	neededCopies = 2
	// lastCopyWait is how long a put waits for the third member, which otherwise fetches the body later.
	lastCopyWait = time.Second
	// noteTimeout limits how long a read takes to tell a member of its bad copy.
	noteTimeout = 2 * time.Second
)

// writeCopies is like bodies.Store.Write. It adds a debt for each listed member that lacks the body.
func (u *upload) writeCopies(ctx context.Context, r io.Reader, size int64) error {
	members := u.b.bucket.Members()
	if up := slices.DeleteFunc(slices.Clone(members), func(m bodies.Member) bool { return m.IsDown }); len(up) >= neededCopies {
		members = up
	}

	writers := make([]fanout.Writer, len(members))
	for i, m := range members {
		writers[i] = func(ctx context.Context, r io.Reader) error {
			return m.Store.Write(ctx, bodies.Name(u.version), r, size)
		}
	}

	buffer := u.b.bufs.Get(bodyPiece)
	defer u.b.bufs.Put(buffer)
	stored, err := fanout.Quorum{Need: neededCopies, Grace: lastCopyWait}.Write(ctx, r, buffer.Bytes[:bodyPiece], writers)
	if failure, isOfMembers := errors.AsType[*fanout.Error](err); isOfMembers {
		return tooFewCopies(failure.Failures)
	} else if err != nil {
		return err
	}

	var nodes []any
	for _, i := range stored {
		u.holders = append(u.holders, members[i])
		nodes = append(nodes, string(members[i].Node))
	}
	return u.b.owe(ctx, u.key, u.version, "node NOT "+inList(nodes), nodes)
}

// tooFewCopies returns the failure with the best prospect, because one more member is enough.
func tooFewCopies(failures []error) error {
	explained := *wire.AsError(failures[0])
	if i := slices.IndexFunc(failures, func(err error) bool { return errors.Is(err, wire.ErrUnavailable) }); i >= 0 {
		explained = *wire.AsError(failures[i])
		explained.RetryAfter = time.Second // even for a missing folder, because a new member is about to create its own
	}

	explained.Message = "a large object needs two of the bucket's three nodes: " + explained.Message
	return &explained
}

// copiesRecorder writes a record on each member that has the body.
type copiesRecorder []bodies.Member

func (holders copiesRecorder) WriteRecord(ctx context.Context, name bodies.Name, record []byte) error {
	calls := make([]func(context.Context) error, len(holders))
	for i, m := range holders {
		calls[i] = func(ctx context.Context) error { return m.Recorder.WriteRecord(ctx, name, record) }
	}
	return fanout.Quorum{Need: 1, Grace: lastCopyWait}.Call(ctx, calls)
}

// tryCopies is like try. The object is damaged only if all copies are known to be bad.
func (o *bodyObject) tryCopies(ctx context.Context, f func() error) (err error) {
	if o.isFetch {
		err = o.tryEachCopy(ctx, f) // the member comes back to its debt
	} else {
		err = o.b.awaitStore(ctx, func() error { return o.tryEachCopy(ctx, f) })
	}

	if isDamage(err) {
		return o.explainDamage(ctx, err)
	}
	return err
}

// tryEachCopy stays with the member that has served the previous piece.
func (o *bodyObject) tryEachCopy(ctx context.Context, f func() error) error {
	if o.members == nil {
		o.members = o.b.bucket.Members()
	}

	var damage, outage error
	var bad []any
	for range o.members {
		err := o.readCopy(ctx, f)
		switch node := o.members[0].Node; {
		case err == nil:
			o.noteBadCopies(ctx, bad)
			return nil
		case ctx.Err() != nil || o.sums == nil: // no copy is to blame
			return err
		case isDamage(err):
			damage, bad = err, append(bad, string(node))
		case !isTransient(outage):
			outage = err
		}
		o.members = slices.Concat(o.members[1:], o.members[:1])
	}

	o.members = nil
	if outage == nil {
		return damage
	}
	if damage != nil {
		if swept := o.checkVersion(ctx); swept != nil {
			return swept
		}
	}
	return outage
}

// readCopy calls f with the body of the first member. Wrong bytes may come from the network or a cache, so it then reads again.
func (o *bodyObject) readCopy(ctx context.Context, f func() error) error {
	err := o.withBody(ctx, false, f)
	if isDamage(err) {
		err = o.withBody(ctx, true, f)
	}
	return err
}

// noteBadCopies lets members replace their files. After a failure, the next read or check finds them again.
func (o *bodyObject) noteBadCopies(ctx context.Context, nodes []any) {
	if len(nodes) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	if err := o.b.owe(ctx, o.key, o.meta.version, "node "+inList(nodes), nodes); err != nil {
		o.b.log.Warn("a bad copy of an object could not be noted", "bucket", o.b.bucket.ID, "key", o.key, "nodes", nodes, "error", err)
	}
}

// store returns where the next bytes come from.
func (o *bodyObject) store() bodies.Store {
	if o.members != nil {
		return o.members[0].Store
	}
	return o.b.bucket.Store
}
