package client

import (
	"context"
	"net/http"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// The lease methods of Client go through an agent. Those of FrameDB use Redis directly, if they reach it.

const leasesPath = "/v1/leases"

// Leases returns up to limit (1..MaxPage) leases of a cluster, sorted by expiry.
//
// Errors: ErrNotFound, ErrUnavailable (Redis does not answer), ErrInvalidArgument.
func (c *Client) Leases(ctx context.Context, cluster wire.ClusterName, limit int) ([]wire.Lease, error) {
	r := newRequest(http.MethodGet, leasesPath).with("cluster", string(cluster)).withInt("limit", int64(limit))
	list, err := doJSON[wire.Leases](ctx, c, r)
	return list.Leases, err
}

// TakeLease adds references to a lease; see [frames.Cluster.TakeLease]. Use
// [WithRequestID] to retry safely after ErrOutcomeUnknown.
//
// Errors: ErrNotFound (no such mapping or cluster), ErrUnavailable (nothing was
// taken), ErrOutcomeUnknown, ErrConflict, ErrTooLarge, ErrOverloaded (maxmemory
// is reached), ErrInvalidArgument with the field named.
func (c *Client) TakeLease(ctx context.Context, id frames.LeaseID, in wire.TakeLease) ([]wire.Used, error) {
	res, err := doJSON[wire.UseResults](ctx, c, leaseRequest(id, "").json(in))
	return res.Results, err
}

// RenewLease extends a lease; see [frames.Cluster.RenewLease].
//
// Errors: ErrNotFound (Field is "lease" if the lease holds no references), ErrUnavailable,
// ErrInvalidArgument.
func (c *Client) RenewLease(ctx context.Context, id frames.LeaseID, in wire.RenewLease) error {
	_, err := c.send(ctx, leaseRequest(id, "renew").json(in))
	return err
}

// PutBack releases some references of a lease; see [frames.Cluster.PutBack].
//
// Errors: those of DecrementFrames.
func (c *Client) PutBack(ctx context.Context, id frames.LeaseID, in wire.PutBack) ([]wire.Decremented, error) {
	return c.decrement(ctx, leaseRequest(id, "put-back").json(in))
}

// ReleaseLease releases all references of a lease. It is idempotent.
//
// Errors: ErrNotFound (no such mapping or cluster), ErrUnavailable,
// ErrOutcomeUnknown, ErrInvalidArgument.
func (c *Client) ReleaseLease(ctx context.Context, id frames.LeaseID, at wire.LeasePlace) (wire.LeaseReleased, error) {
	return doJSON[wire.LeaseReleased](ctx, c, leaseRequest(id, "release").json(at))
}

func leaseRequest(id frames.LeaseID, action string) request {
	r := newRequest(http.MethodPost, leasesPath)
	if err := id.Validate(); err != nil {
		return r.fail(wire.InField("lease", err))
	}
	if r = r.key(string(id)); action != "" {
		r = r.sub(action)
	}
	return r
}

// Retain adds references to frames on the source's current cluster; see
// [frames.Cluster.Retain]. Frames on a former cluster are reported as missing. Automatic
// retries never add a reference twice. Use [WithRequestID] to make your own retries safe.
//
// Errors: ErrInvalidArgument (the field is named), ErrTooLarge, ErrOverloaded
// (memory is full), ErrOutcomeUnknown.
func (db *FrameDB) Retain(ctx context.Context, source wire.SourceID, uses []wire.Use) (used []wire.Used, err error) {
	if err := frames.CheckUses(source, uses); err != nil {
		return nil, err
	}
	token := requestID(ctx)
	err = db.onSource(ctx, source, func(t target) error {
		used, err = t.cluster.Retain(ctx, token, uses)
		if lacksRoute(err) {
			used, err = db.client.RetainFrames(WithRequestID(ctx, token), source, wire.RetainFrames{NodeTag: t.NodeTag, Uses: uses})
		}
		return err
	})
	return used, err
}

// TakeLease adds references to a lease on the source's current cluster; see
// [frames.Cluster.TakeLease]. If the source moves, the lease stays behind and expires.
//
// Errors: those of Retain; ErrConflict (the lease has expired and is still being
// released).
func (db *FrameDB) TakeLease(ctx context.Context, source wire.SourceID, take frames.Take) (used []wire.Used, err error) {
	if err := frames.CheckUses(source, take.Uses); err != nil {
		return nil, err
	}
	token := requestID(ctx)
	err = db.onSource(ctx, source, func(t target) error {
		used, err = t.cluster.TakeLease(ctx, token, take)
		if lacksRoute(err) {
			in := wire.TakeLease{LeasePlace: wire.LeasePlace{Source: source, NodeTag: t.NodeTag}, TTL: take.For.Milliseconds(), Uses: take.Uses, Add: take.Add}
			used, err = db.client.TakeLease(WithRequestID(ctx, token), take.Lease, in)
		}
		return err
	})
	return used, err
}

// PutBack releases some references of a lease; see [frames.Cluster.PutBack]. Use it
// instead of DecrBatchKeys for leased frames.
//
// Errors: those of Retain.
func (db *FrameDB) PutBack(ctx context.Context, source wire.SourceID, id frames.LeaseID, batch []wire.Decrement) (done []wire.Decremented, err error) {
	if err := frames.CheckDecrements(source, batch); err != nil {
		return nil, err
	}
	token := requestID(ctx)
	err = db.onSource(ctx, source, func(t target) error {
		done, err = t.cluster.PutBack(ctx, token, id, batch)
		if lacksRoute(err) {
			in := wire.PutBack{LeasePlace: wire.LeasePlace{Source: source, NodeTag: t.NodeTag}, Decrements: batch}
			done, err = db.client.PutBack(WithRequestID(ctx, token), id, in)
		}
		return err
	})
	return done, err
}

// onSource calls f with the source's target, and again if the source has moved.
func (db *FrameDB) onSource(ctx context.Context, source wire.SourceID, f func(target) error) error {
	if err := db.checkOpen(); err != nil {
		return err
	}
	return db.withRoute(ctx, source, func(ts targets) error {
		t := ts.best(db.tags)
		if err := f(t); err != nil {
			return wrapTargetError(t, err)
		}
		return nil
	})
}
