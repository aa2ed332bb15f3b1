package soak

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// change is the operation that a batch applies to reference counts.
type change int

const (
	decr    change = iota
	retain         // adds references
	claim          // moves the worker's references to a lease, until release or expiry
	add            // adds temporary references under a lease
	putBack        // releases references of a lease
)

// counted is a batch with a token.
type counted struct {
	kind   change
	via    via
	source wire.SourceID
	token  wire.RequestID
	lease  frames.LeaseID
	ttl    time.Duration
	batch  []wire.Decrement
	holds  []*hold
	alone  bool // all frames exist, and the worker holds all their references

	applied []bool
	output  string
}

// newCounted builds a batch for holds. by returns the amount for each.
func (w *worker) newCounted(r *rand.Rand, kind change, v via, holds []*hold, by func(*hold) int64) *record {
	w.tokens++
	c := &counted{
		kind: kind, via: v, source: holds[0].f.source, holds: holds, alone: true, applied: make([]bool, len(holds)),
		token: wire.RequestID(fmt.Sprintf("%d-%d-%d", w.fixture.checks, w.id, w.tokens)),
	}
	for _, h := range holds {
		d := wire.Decrement{Key: h.f.key.Count(), By: by(h)}
		if r.IntN(2) == 0 && (kind == decr || kind == putBack) {
			d.Sizes = h.f.sizes
		}
		c.batch = append(c.batch, d)
		c.alone = c.alone && w.own(h) && h.f.visible(w.fixture.now())
	}
	return &record{count: c}
}

// effect returns how entry i changes the worker's share.
func (c *counted) effect(i int) (n, extra int64) {
	switch c.kind {
	case decr, claim:
		return -c.batch[i].By, 0
	case retain:
		return 0, c.batch[i].By
	}
	return 0, 0
}

// attempt sends the batch once and updates the model.
func (c *counted) attempt(ctx context.Context, w *worker, rec *record, when killCounts) error {
	missing, left, gone, err := c.deliver(ctx, w)
	if err != nil {
		return err
	}
	now := w.fixture.now()
	output := fmt.Sprint(missing, left, gone)
	if c.output != "" && c.output != output && (rec.fenced || rec.when.era == now.era) {
		return fmt.Errorf("VIOLATION: %s was repeated and says another thing\nfirst %s\nnow   %s", c, c.output, output)
	}
	first := c.output == ""
	c.output = output
	for i, h := range c.holds {
		if first && when.era == now.era {
			if err := c.checkResponse(i, missing[i], left, gone, when); err != nil {
				return err
			}
		}
		if applied := !missing[i]; applied != c.applied[i] {
			n, extra := c.effect(i)
			if !applied {
				n, extra = -n, -extra
			}
			h.n, h.extra, c.applied[i] = h.n+n, h.extra+extra, applied
		}
	}
	return nil
}

func (c *counted) String() string {
	return fmt.Sprintf("%d via %d token %s lease %q of %v", c.kind, c.via, c.token, c.lease, c.batch)
}

// checkResponse checks the first response for frame i.
func (c *counted) checkResponse(i int, missing bool, left, gone []int64, when killCounts) error {
	h := c.holds[i]
	n, extra := c.effect(i)
	minimum := h.n + n + h.extra + extra // others may have more
	switch {
	case missing && c.kind == putBack && c.ttl < 20*time.Second:
		return nil // the lease expired
	case missing && h.f.visible(when):
		return fmt.Errorf("VIOLATION: %s says that %s is missing, of which %d are left", c, h.f, h.n+h.extra)
	case missing || left == nil || c.kind == putBack:
		return nil
	case left[i] < minimum:
		return fmt.Errorf("VIOLATION: %s leaves %d of %s, which has %d at least", c, left[i], h.f, minimum)
	case c.kind == decr && left[i] == 0 && gone[i] != int64(len(h.f.sizes)):
		return fmt.Errorf("VIOLATION: %s took %d sizes of %s", c, gone[i], h.f)
	}
	return nil
}

// deliver sends the batch. It returns which frames were missing and, if available, the
// remaining counts.
func (c *counted) deliver(ctx context.Context, w *worker) (missing []bool, left, gone []int64, err error) {
	if c.via == viaList || c.via == viaStream {
		return make([]bool, len(c.batch)), nil, nil, c.push(ctx, w)
	}
	tokened := client.WithRequestID(ctx, c.token)
	var used []wire.Used
	var done []wire.Decremented
	direct := c.via == viaRedis
	take := frames.Take{Lease: c.lease, For: c.ttl, Uses: c.uses(), Add: c.kind == add}
	place := wire.LeasePlace{Source: c.source}
	switch {
	case c.kind == decr && direct:
		done, err = w.db.DecrBatchKeys(tokened, c.source, c.batch)
	case c.kind == decr:
		done, err = w.api.DecrementFrames(tokened, c.source, wire.DecrementFrames{Decrements: c.batch})
	case c.kind == putBack && direct:
		done, err = w.db.PutBack(tokened, c.source, c.lease, c.batch)
	case c.kind == putBack:
		done, err = w.api.PutBack(tokened, c.lease, wire.PutBack{LeasePlace: place, Decrements: c.batch})
	case c.kind == retain && direct:
		used, err = w.db.Retain(tokened, c.source, take.Uses)
	case c.kind == retain:
		used, err = w.api.RetainFrames(tokened, c.source, wire.RetainFrames{Uses: take.Uses})
	case direct:
		used, err = w.db.TakeLease(tokened, c.source, take)
	default:
		used, err = w.api.TakeLease(tokened, c.lease, wire.TakeLease{LeasePlace: place, TTL: c.ttl.Milliseconds(), Uses: take.Uses, Add: take.Add})
	}
	for _, d := range done {
		missing, left, gone = append(missing, d.Missing), append(left, d.Remaining), append(gone, d.Deleted)
	}
	for _, u := range used {
		missing = append(missing, u.Missing)
	}
	if err == nil && len(missing) != len(c.batch) {
		err = fmt.Errorf("%d answers to %s", len(missing), c)
	}
	return missing, left, gone, err
}

func (c *counted) uses() []wire.Use {
	uses := make([]wire.Use, len(c.batch))
	for i, d := range c.batch {
		uses[i] = wire.Use{Key: d.Key, By: d.By}
	}
	return uses
}

// push puts the batch into a queue.
func (c *counted) push(ctx context.Context, w *worker) error {
	rdb, err := w.cluster.Redis(ctx)
	if err != nil {
		return err
	}
	body := map[string]any{"decrements": c.batch}
	if c.via == viaList {
		body["token"] = c.token
	}
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	if c.via == viaList {
		return transient(rdb.LPush(ctx, decrList, text).Err())
	}
	return transient(rdb.XAdd(ctx, &redis.XAddArgs{Stream: decrStream, Values: []any{"batch", text, "token", string(c.token)}}).Err())
}

// decrement decrements the counts of some frames.
func (w *worker) decrement(r *rand.Rand) error {
	v := []via{viaAgent, viaRedis, viaList, viaStream}[r.IntN(4)]
	var good func(*hold) bool
	if v == viaList || v == viaStream {
		good = func(h *hold) bool { return h.f.isDurable() } // a queue returns no result
	} else if w.crashes {
		good = w.own
	}
	holds := w.pickHolds(r, 1+r.IntN(6), good)
	if len(holds) == 0 {
		return nil
	}
	rec := w.newCounted(r, decr, v, holds, func(h *hold) int64 { return 1 + r.Int64N(h.n) })
	return w.change(r, rec)
}

// change sends a batch. If the outcome is unknown, its frames are not used until it is
// resolved.
func (w *worker) change(r *rand.Rand, rec *record) error {
	sent, err := w.send(r, rec)
	if err != nil || sent {
		return err
	}
	m := uncertainCall{holds: rec.count.holds}
	for i, h := range m.holds {
		n, _ := rec.count.effect(i)
		m.by = append(m.by, -n)
		delete(w.holds, h.f)
	}
	w.uncertainCalls = append(w.uncertainCalls, m)
	return nil
}

// retain adds references for a late consumer.
func (w *worker) retain(r *rand.Rand) error {
	w.crashes = false
	holds := w.pickHolds(r, 1+r.IntN(4), nil)
	if len(holds) == 0 {
		return nil
	}
	rec := w.newCounted(r, retain, via(r.IntN(2)), holds, func(*hold) int64 { return 1 + r.Int64N(2) })
	return w.change(r, rec)
}

// lease puts references under a lease. The consumer then releases some or all of them, or
// dies.
func (w *worker) lease(r *rand.Rand) error {
	holds := w.pickHolds(r, 1+r.IntN(4), w.own)
	if len(holds) == 0 {
		return nil
	}
	kind := []change{claim, claim, add}[r.IntN(3)]
	take := w.newCounted(r, kind, via(r.IntN(2)), holds, func(h *hold) int64 { return 1 + r.Int64N(h.n) })
	c := take.count
	c.lease, c.ttl = frames.LeaseID("l"+c.token), []time.Duration{frames.MinLease, time.Minute}[r.IntN(2)]
	if err := w.change(r, take); err != nil {
		return err
	}
	place := wire.LeasePlace{Source: c.source}
	switch r.IntN(5) {
	case 0:
		return w.retryTransient(func(ctx context.Context) error {
			_, err := w.api.ReleaseLease(ctx, c.lease, place)
			return err
		})
	case 1, 2:
		back := w.newCounted(r, putBack, via(r.IntN(2)), holds[:1], func(*hold) int64 { return 1 + r.Int64N(c.batch[0].By) })
		back.count.lease, back.count.ttl = c.lease, c.ttl
		if !c.applied[0] {
			back.count.ttl = 0
		}
		_, err := w.sendAll(back)
		return err
	}
	return nil
}

// actAsOldClient simulates an eviction or a client of the first FrameDB. That client decrements
// directly in Redis, and then unlinks the keys, leaves that to others, or dies first.
func (w *worker) actAsOldClient(r *rand.Rand) error {
	holds := w.pickHolds(r, 1, func(h *hold) bool {
		return w.own(h) && h.n == h.f.count && h.extra == 0 && h.f.visible(w.fixture.now())
	})
	if len(holds) == 0 {
		return nil
	}
	f := holds[0].f
	s := spentFrame{f: f, when: w.fixture.now()}
	delete(w.holds, f)
	ctx := w.fixture.t.Context()
	err := w.spend(ctx, r, f)
	s.confirmed = err == nil
	w.spent = append(w.spent, s)
	return nil // the outcome is checked after the round
}

func (w *worker) spend(ctx context.Context, r *rand.Rand, f *frame) error {
	rdb, err := w.cluster.Redis(ctx)
	if err != nil {
		return err
	}
	var data []string
	for _, s := range f.sizes {
		data = append(data, f.key.Data(s))
	}
	choice := r.IntN(6)
	if choice == 0 {
		return rdb.Del(ctx, data...).Err()
	}
	if err := rdb.DecrBy(ctx, f.key.Count(), f.count).Err(); err != nil {
		return err
	}
	switch choice {
	case 1:
		return rdb.Unlink(ctx, append(data, f.key.Count())...).Err()
	case 2:
		return rdb.Unlink(ctx, f.key.Count()).Err()
	case 3:
		return rdb.Unlink(ctx, data...).Err()
	case 4:
		old, err := w.fixture.oldClient(ctx)
		if err != nil {
			return err
		}
		defer old.Close()
		return old.LPush(ctx, frames.DeleteQueue, append(data, f.key.Count())).Err()
	}
	return nil
}
