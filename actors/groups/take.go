package groups

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/framedb/framedb/actors/framecache"
	"github.com/framedb/framedb/actors/groups/internal/timing"
	"github.com/framedb/framedb/actors/internal/job"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/clusterpool"
	"github.com/framedb/framedb/internal/groupstore"
)

// Frames is the result of Take.
type Frames struct {
	List []Frame
	// Ended and AllEnded are as in wire.ConsumeAnswer.
	Ended    []wire.RunEnd
	AllEnded bool

	releases []func()
}

// Frame is a delivered frame. Data is valid until Release, and nil if the frame is in
// shared memory.
type Frame struct {
	wire.ConsumedFrame
	Data []byte
	loan *framecache.Loan // nil unless the frame is in shared memory
}

func (f *Frames) bytes() (n int) {
	for _, frame := range f.List {
		n += int(frame.Length)
	}
	return n
}

func (f *Frames) ids() []string {
	ids := make([]string, len(f.List))
	for i, frame := range f.List {
		ids[i] = frame.ID
	}
	return ids
}

// Release frees the frames' data.
func (f *Frames) Release() {
	for _, release := range f.releases {
		release()
	}
	f.releases = nil
}

// Want holds the parameters of Take.
type Want struct {
	Frames int
	// Wait is how long to wait for the first frame, and Linger how long to wait for more.
	Wait, Linger time.Duration
	// Done lists frames to acknowledge first.
	Done []string
}

// Take returns waiting frames, or none if Wait expires, ctx ends or a run has ended.
// A frame that has failed before is always returned alone.
//
// Errors: ErrTooLarge (the consumer holds too many frames), ErrUnavailable (none of its
// clusters can be reached). Take returns no frames with an error.
func (c *Consumer) Take(ctx context.Context, w Want) (*Frames, error) {
	return c.takeOrInterrupt(ctx, w, &interruption{})
}

func (c *Consumer) takeOrInterrupt(ctx context.Context, w Want, interrupt *interruption) (*Frames, error) {
	c.wake()
	c.witness.passEnds()
	all, err := c.take(ctx, w, interrupt)
	if err == nil && len(all.List) > 0 {
		c.hub.metrics.countDeliveries(all.List)
	}
	if err == nil {
		c.witness.addEnds(c.ctx, all)
	}
	return all, err
}

func (c *Consumer) take(ctx context.Context, w Want, interrupt *interruption) (*Frames, error) {
	c.locked(func() { c.ackLocked(w.Done) }) // sent with the request for frames, which saves a round trip
	all := &Frames{}
	until := time.NewTimer(w.Wait)
	defer until.Stop()
	for {
		before := len(all.List)
		select {
		case <-c.ready: // collect covers it
		default:
		}
		full, err := c.collect(c.ctx, all, w) // not ctx: a started Redis call must finish
		switch {
		case err != nil && len(all.List) == 0:
			all.Release() // it may pin a local source's frames
			return nil, err
		case err != nil || full || len(all.List) >= w.Frames:
			return all, nil
		case before == 0 && len(all.List) > 0:
			until.Reset(w.Linger)
		}
		if c.witness.hasUnsent() || !c.await(ctx, until.C, interrupt) {
			if err := c.read(c.ctx, all, c.withdraw(c.ctx)); err != nil {
				all.Release()
				return nil, err
			}
			return all, nil
		}
	}
}

// await waits until frames may be there. It returns false if the wait is over.
func (c *Consumer) await(ctx context.Context, until <-chan time.Time, interrupt *interruption) bool {
	var retryTimer <-chan time.Time
	if c.retryIn > 0 || !c.isPushedTo() { // otherwise the membership's renewal makes up for lost messages
		retryTimer = time.After(min(cmp.Or(c.retryIn, timing.PollInterval), timing.PollInterval))
	}
	select {
	case <-c.ready:
	case <-retryTimer:
	case <-until:
		return false
	case r, more := <-interrupt.requests:
		interrupt.note(r, more)
		return false
	case <-ctx.Done():
		return false
	}
	return true
}

// maxAnswer is the size in bytes at which no more frames are added to an answer.
const maxAnswer = 32 << 20

// collect adds the frames that are waiting now, up to w.Frames and about maxAnswer bytes
// in total. It reports whether the answer can take no more.
func (c *Consumer) collect(ctx context.Context, all *Frames, w Want) (full bool, err error) {
	for len(all.List) < w.Frames {
		room := maxAnswer - all.bytes()
		if room <= 0 {
			return true, nil
		}
		n := 1 // the frame size is unknown until one has been read
		if c.largest > 0 {
			n = max(1, room/c.largest)
		}
		got, err := c.takeFromRedis(ctx, min(n, w.Frames-len(all.List)), all.List, w)
		if len(got) == 0 || err != nil {
			return false, err
		}
		if err := c.read(ctx, all, got); err != nil {
			return false, err
		}
		for _, f := range all.List {
			c.largest = max(c.largest, int(f.Length))
		}
		if got[0].Failures > 0 && len(all.List) > 0 {
			return true, nil
		}
	}
	return false, nil
}

// takeFromRedis takes up to n frames from Redis to add to batch.
func (c *Consumer) takeFromRedis(ctx context.Context, n int, batch []Frame, w Want) ([]delivery, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rejoinLocked()
	c.retryIn = c.exclusiveForLocked()
	if c.retryIn > 0 || len(c.deferred) > 0 || len(c.memberships) > 1 {
		defer c.flushLocked(ctx) // for the memberships that are not asked
	}
	if c.retryIn > 0 {
		return nil, nil
	}
	if len(c.deferred) == 0 {
		demand := groupstore.Demand{Frames: n, Most: max(wire.MinHeld, 4*w.Frames)}
		for _, f := range batch {
			demand.Batch = append(demand.Batch, f.Source)
		}
		// Several clusters could each push a frame, and a spread group has no owner to push to.
		push := len(batch) == 0 && w.Wait > 0 && len(c.memberships) == 1 && !c.spec.Spread
		if got, err := c.takeFromMembershipsLocked(ctx, demand, push); len(got) > 0 || err != nil {
			return got, err
		}
	}
	if len(batch) > 0 {
		return nil, nil
	}
	return c.nextDeferredLocked(), nil
}

// takeFromMembershipsLocked asks the clusters until the demand is met. It stops at a frame that has
// failed before, and adds that to c.deferred.
func (c *Consumer) takeFromMembershipsLocked(ctx context.Context, demand groupstore.Demand, push bool) ([]delivery, error) {
	memberships := slices.Collect(maps.Values(c.memberships))
	rand.Shuffle(len(memberships), func(i, j int) { memberships[i], memberships[j] = memberships[j], memberships[i] }) // for fairness among clusters
	if i := slices.Index(memberships, c.creditedLocked()); i > 0 {                                                     // its credit must end, whatever the others have
		memberships[0], memberships[i] = memberships[i], memberships[0]
	}
	var got []delivery
	var errs []error
	for _, m := range memberships {
		batch, err := c.takeFromMembershipLocked(ctx, m, demand, push)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if len(batch) == 1 && batch[0].Failures > 0 {
			c.deferred = append(c.deferred, batch[0])
			return got, nil
		}
		got = append(got, batch...)
		if demand.Frames -= len(batch); demand.Frames == 0 {
			break
		}
		for _, d := range batch {
			demand.Batch = append(demand.Batch, d.Frame.Source())
		}
	}
	if len(got) > 0 {
		return got, nil
	}
	for _, err := range errs {
		if len(errs) == len(memberships) || errors.Is(err, wire.ErrTooLarge) || errors.Is(err, wire.ErrConflict) {
			return nil, err
		}
	}
	return nil, nil
}

// takeFromMembershipLocked asks one cluster, unless it has pushed a frame. With push, it leaves a credit
// if it gets none.
func (c *Consumer) takeFromMembershipLocked(ctx context.Context, m *membership, demand groupstore.Demand, push bool) ([]delivery, error) {
	if d, ok := m.credit.redeemLocked(); ok {
		return c.holdLocked(m, []groupstore.Delivery{d}), nil
	}
	if m.down != nil && (len(c.memberships) > 1 || errors.Is(m.down, wire.ErrConflict)) {
		return nil, m.down
	}
	if !m.member || m.expired {
		return nil, nil
	}
	ctx, cancel := c.boundLocked(ctx)
	defer cancel()
	if m.checkMasterLocked(); m.uncertain && m.credit.out != 0 {
		// Reconciling would return a frame whose message is on its way. That follows next time.
		demand.Frames, push = 0, false
		job.Signal(c.ready)
	} else if m.uncertain || len(m.returns) > 0 {
		if err := c.reconcileLocked(ctx, m); err != nil {
			return nil, m.failLocked(err)
		}
	}
	if err := c.witness.reportPassed(ctx, m.cluster); err != nil {
		return nil, m.failLocked(err)
	}
	demand.Done = m.acks
	m.credit.renewLocked(&demand, push)
	taken, err := clusterpool.Groups(m.cluster).Deliver(ctx, c.self, demand)
	if err != nil && demand.Withdraw != 0 {
		m.uncertain = true
	}
	switch {
	case errors.Is(err, wire.ErrNotFound):
		job.Signal(m.changed) // makes sync rejoin the group
		err = nil
	case err != nil && !errors.Is(err, wire.ErrTooLarge):
		return nil, m.failLocked(err)
	}
	m.acks = m.acks[:0]
	if !taken.Credited {
		m.credit.out = 0
	}
	if taken.RetryIn > 0 {
		c.retryIn = min(cmp.Or(c.retryIn, taken.RetryIn), taken.RetryIn)
	}
	if taken.Unreadable > 0 {
		job.Signal(c.ready) // others may wait behind them
	}
	return c.holdLocked(m, taken.List), err
}

// holdLocked records that the consumer holds frames. Every frame passes here on its way to a
// program. One of a source that the consumer does not name goes back: Redis may not have assigned
// that source again since the consumer's ID came back with other sources.
func (c *Consumer) holdLocked(m *membership, list []groupstore.Delivery) []delivery {
	got := make([]delivery, 0, len(list))
	for _, d := range list {
		if !c.names(d.Frame.Source()) {
			m.returns[d.Mark] = unused
			job.Signal(m.needsAssign)
			continue
		}
		held := delivery{Delivery: d, membership: m}
		got, c.held[held.id()] = append(got, held), heldFrame{m, d, time.Now()}
	}
	return got
}

// names reports whether the consumer may get the frames of a source.
func (c *Consumer) names(source wire.SourceID) bool {
	r := c.readSet.Load()
	return r.targets[source] != nil || r.named.Has(source)
}

// read fetches the data of deliveries and appends the frames to all.List. The group skips
// a frame whose data is gone or that lacks the requested size. If Redis fails, every
// delivery is requeued.
func (c *Consumer) read(ctx context.Context, all *Frames, got []delivery) error {
	var ids []string
	byMembership := map[*membership][]delivery{}
	var order []*membership
	for _, d := range got {
		ids = append(ids, d.id())
		if byMembership[d.membership] == nil {
			order = append(order, d.membership)
		}
		byMembership[d.membership] = append(byMembership[d.membership], d)
	}
	for _, m := range order {
		if err := c.readMembership(ctx, all, m, byMembership[m]); err != nil {
			all.List = slices.DeleteFunc(all.List, func(f Frame) bool { return slices.Contains(ids, f.ID) })
			return errors.Join(err, c.Return(context.WithoutCancel(ctx), ids, unused))
		}
	}
	return nil
}

func (c *Consumer) readMembership(ctx context.Context, all *Frames, m *membership, got []delivery) error {
	var keys []string
	var readable, unreadable []delivery
	for _, d := range got {
		size := pickSize(d.Sizes, c.spec.Size)
		if size == "" {
			unreadable = append(unreadable, d)
			continue
		}
		readable, keys = append(readable, d), append(keys, d.Frame.Data(size))
	}
	before := len(all.List)
	rest, remoteKeys := c.lend(ctx, all, m, readable, keys)
	lost, err := c.copy(ctx, all, m, rest, remoteKeys)
	if err != nil {
		return err
	}
	sortForDelivery(all.List[before:], readable)
	return errors.Join(c.skip(ctx, m, groupstore.Lost, lost), c.skip(ctx, m, groupstore.WithoutSize, unreadable))
}

// sortForDelivery sorts frames into delivery order.
func sortForDelivery(list []Frame, got []delivery) {
	at := make(map[string]int, len(got))
	for i, d := range got {
		at[d.id()] = i
	}
	slices.SortFunc(list, func(a, b Frame) int { return at[a.ID] - at[b.ID] })
}

// copy reads frames from Redis and appends them to all.List. It returns the deliveries
// whose data is gone or too large.
func (c *Consumer) copy(ctx context.Context, all *Frames, m *membership, got []delivery, keys []string) (lost []delivery, err error) {
	if len(keys) == 0 {
		return nil, nil
	}
	batch, current, err := m.cluster.GetMarked(ctx, keys, marksOf(got))
	if errors.Is(err, wire.ErrTooLarge) {
		if i := slices.Index(keys, wire.AsError(err).Field); i >= 0 {
			lost, err = c.copy(ctx, all, m, slices.Concat(got[:i], got[i+1:]), slices.Concat(keys[:i], keys[i+1:]))
			return append(lost, got[i]), err
		}
	}
	if err != nil {
		return nil, err
	}
	all.releases = append(all.releases, batch.Release)
	for i, d := range got {
		data, isCurrent := batch.Frames[i].Data, current[i]
		if isCurrent && batch.Frames[i].Missing {
			if data, isCurrent, err = c.copyLocal(ctx, all, d, keys[i]); err != nil {
				return nil, err
			}
		}
		if isCurrent {
			all.List = append(all.List, Frame{ConsumedFrame: describe(&d, keys[i], data), Data: data})
		} else {
			lost = append(lost, d)
		}
	}
	return lost, nil
}

func marksOf(got []delivery) []frames.Marked {
	marks := make([]frames.Marked, len(got))
	for i, d := range got {
		marks[i] = frames.Marked{Frame: d.Frame, Mark: d.Mark}
	}
	return marks
}

// skip finishes frames without showing them to the consumer.
func (c *Consumer) skip(ctx context.Context, m *membership, reason groupstore.Outcome, got []delivery) error {
	if len(got) == 0 {
		return nil
	}
	marks := make([]groupstore.Mark, len(got))
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, d := range got {
		marks[i] = d.Mark
		delete(c.held, d.id())
	}
	_, err := clusterpool.Groups(m.cluster).EndFrames(ctx, c.self, reason, marks)
	m.uncertain = m.uncertain || err != nil
	return err
}

// pickSize returns want if the frame has that size, and "" if not. An empty want selects the
// largest size.
func pickSize(sizes []string, want string) string {
	if want != "" {
		if slices.Contains(sizes, want) {
			return want
		}
		return ""
	}
	best, maxPixels := "", -1
	for _, size := range sizes {
		if w, h := dimensions(size); w*h > maxPixels {
			best, maxPixels = size, w*h
		}
	}
	return best
}

// describe returns the description of a frame.
func describe(g *delivery, key string, data []byte) wire.ConsumedFrame {
	format, width, height := identify(g, key, data)
	return wire.ConsumedFrame{
		ID: g.id(), Source: g.Frame.Source(), Origin: groupstore.OriginOf(&g.Delivery), Key: key, Time: g.Time, Width: width, Height: height, Format: format,
		Meta: g.Meta, Dropped: g.Dropped, Deliveries: g.Deliveries, Restarted: g.Restarted, Length: int64(len(data)),
	}
}
