package frames

import (
	"context"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

// LeaseID names a consumer's lease: 1 to 128 printable ASCII characters, unique within the
// cluster.
type LeaseID string

// Limits of leases.
const (
	MinLease = time.Second
	MaxLease = 24 * time.Hour
	// maxLeased bounds the frames of one lease. Each costs the master about 100 bytes.
	maxLeased = 100_000
	// releaseBatch bounds the frames that one step releases.
	releaseBatch = 500
)

// Validate returns an ErrInvalidArgument when the ID is empty, too long or not
// printable ASCII.
func (id LeaseID) Validate() error {
	if id == "" || wire.RequestID(id).Validate() != nil {
		return wire.Errorf(wire.CodeInvalidArgument, "lease ID is not allowed: give 1 to %d printable ASCII characters", wire.MaxRequestID)
	}
	return nil
}

// Take holds the arguments of [Cluster.TakeLease].
type Take struct {
	Lease LeaseID
	// For is the time until the lease expires (MinLease to MaxLease).
	For  time.Duration
	Uses []Use
	// Add increases the reference counts, as Retain does. By default, the lease claims
	// references that the writer already counted for this consumer. Do not claim those of
	// other consumers, because the lease would release them too.
	Add bool
}

// TakeLease atomically adds references to a lease, creating it if necessary, and sets it
// to expire after t.For. Each reference is released exactly once: by PutBack, by
// ReleaseLease or on expiry. Do not also call Decrement for it.
//
// Leases are stored and replicated with the counts, so the two stay consistent across a
// failover.
//
// Errors: those of Retain; ErrConflict (the lease has expired and is still being released)
// and ErrTooLarge (it would hold more than 100,000 frames), both with Field "lease".
func (c *Cluster) TakeLease(ctx context.Context, token wire.RequestID, t Take) ([]Used, error) {
	if err := checkLease(t.Lease, t.For); err != nil {
		return nil, err
	}
	add := "0"
	if t.Add {
		add = "1"
	}
	args := []string{string(t.Lease), redismaster.Milliseconds(t.For), add, strconv.Itoa(maxLeased)}
	return c.callWithUses(ctx, fnTake, token, t.Uses, args)
}

// RenewLease sets a lease to expire d from now. It is safe to retry.
//
// Errors: ErrNotFound (the lease does not exist, is empty or has expired),
// ErrInvalidArgument.
func (c *Cluster) RenewLease(ctx context.Context, id LeaseID, d time.Duration) error {
	if err := checkLease(id, d); err != nil {
		return err
	}
	reply, err := c.run(ctx, fnRenew, true, nil, []string{string(id), redismaster.Milliseconds(d)})
	if err == nil && reply != int64(1) {
		err = wire.InField("lease", wire.Errorf(wire.CodeNotFound, "%q holds nothing: it has expired or all its frames were released", id))
	}
	return err
}

// PutBack atomically releases references of a lease, never more than it holds. Results,
// token, sizes and limits are as for [Cluster.Decrement]. A frame that the lease does not
// hold, for example after expiry, is left unchanged and reported as missing.
//
// Errors: those of Decrement.
func (c *Cluster) PutBack(ctx context.Context, token wire.RequestID, id LeaseID, batch []wire.Decrement) ([]wire.Decremented, error) {
	if err := id.Validate(); err != nil {
		return nil, wire.InField("lease", err)
	}
	return c.batch(ctx, fnPutBack, "decrements", token, batch, []string{string(id)})
}

// GivenBack reports what a lease released.
type GivenBack struct {
	Lease   LeaseID // "" if no lease has expired
	Frames  int64   // frames that were released or were already gone
	Deleted int64   // data keys deleted because their count reached zero
	Held    int64   // frames that the lease still holds
}

// ReleaseLease releases all references of a lease and removes it. It is idempotent and
// accepts unknown leases. If it fails midway, the lease counts as expired and the
// cluster's owner releases the rest.
//
// Errors: ErrInvalidArgument, ErrOutcomeUnknown.
func (c *Cluster) ReleaseLease(ctx context.Context, id LeaseID) (GivenBack, error) {
	all := GivenBack{Lease: id}
	if err := id.Validate(); err != nil {
		return all, wire.InField("lease", err)
	}
	for {
		step, err := c.releaseStep(ctx, fnRelease, string(id))
		all.Frames += step.Frames
		all.Deleted += step.Deleted
		if err != nil || step.Held == 0 {
			return all, err
		}
	}
}

// LapseLease releases up to 500 frames of one expired lease. Call it until the result's
// Lease is empty. Concurrent callers are safe: each reference is released once.
//
// Errors: ErrOutcomeUnknown.
func (c *Cluster) LapseLease(ctx context.Context) (GivenBack, error) {
	return c.releaseStep(ctx, fnExpire)
}

// releaseStep calls a function that releases part of a lease; see give_back in hold.lua.
func (c *Cluster) releaseStep(ctx context.Context, f redismaster.Function, args ...string) (GivenBack, error) {
	reply, err := c.run(ctx, f, true, nil, append(args, strconv.Itoa(releaseBatch)))
	if err != nil || reply == nil {
		return GivenBack{}, err
	}
	parts, _ := reply.([]any)
	if len(parts) != 4 {
		return GivenBack{}, badAnswer("%d parts instead of 4", len(parts))
	}
	id, _ := parts[0].(string)
	keys := redismaster.Strings(parts[1])
	held, _ := parts[3].(int64)
	released := GivenBack{Lease: LeaseID(id), Frames: int64(len(keys)), Held: held}
	counts, err := c.complete(ctx, parts[2], "", len(keys), func(i int) string { return keys[i] })
	for _, n := range counts {
		if n < -2 {
			released.Deleted += -2 - n
		}
	}
	return released, err
}

// Lease describes a lease that holds references.
type Lease struct {
	ID LeaseID `json:"id"`
	// Left is the time until expiry. It is 0 for an expired lease.
	Left   time.Duration `json:"left"`
	Frames int64         `json:"frames"` // number of frames held
}

// Leases returns up to limit leases (1 to wire.MaxPage), sorted by expiry.
//
// Errors: ErrInvalidArgument.
func (c *Cluster) Leases(ctx context.Context, limit int) ([]Lease, error) {
	if limit < 1 || limit > wire.MaxPage {
		return nil, wire.InField("limit", wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give 1 to %d", limit, wire.MaxPage))
	}
	reply, err := c.run(ctx, fnLeases, true, nil, []string{strconv.Itoa(limit)})
	if err != nil {
		return nil, err
	}
	list, _ := reply.([]any)
	leases := make([]Lease, len(list)/3)
	for i := range leases {
		id, _ := list[3*i].(string)
		n := replyInts(list[3*i+1:], 2)
		leases[i] = Lease{ID: LeaseID(id), Left: time.Duration(n[0]) * time.Millisecond, Frames: n[1]}
	}
	return leases, nil
}

func checkLease(id LeaseID, d time.Duration) error {
	if err := id.Validate(); err != nil {
		return wire.InField("lease", err)
	}
	if d < MinLease || d > MaxLease {
		return wire.InField("for", wire.Errorf(wire.CodeInvalidArgument, "%v is out of range: give %v to %v", d, MinLease, MaxLease))
	}
	return nil
}

// replyInts returns the first n elements of an array reply. Missing and non-integer elements
// are 0.
func replyInts(reply any, n int) []int64 {
	list, _ := reply.([]any)
	all := make([]int64, n)
	for i := range min(n, len(list)) {
		all[i], _ = list[i].(int64)
	}
	return all
}
