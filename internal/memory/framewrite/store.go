package framewrite

import (
	"context"
	"errors"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// Limits of one call.
const (
	maxBytes  = 512 << 20
	maxPairs  = 10_000
	maxKey    = 1 << 10
	maxLaneID = 200
)

// MinRate is the transfer rate that timeouts assume, in bytes per second.
const MinRate = 10 << 20

// Options holds the options of a write.
type Options struct {
	// Replicas and ReplicaTimeout are those of frames.PutOptions.
	Replicas       int
	ReplicaTimeout time.Duration
	// Once skips duplicates, and so makes the call safe to repeat. A frame is a duplicate if its
	// token was stored in the last ten minutes, or if its position is not after its lane's last.
	// That costs one more round trip, and 140 bytes of Redis memory for each token.
	Once bool
	// Sharer is optional, and only [Store] uses it.
	Sharer Sharer
	// NoSizes leaves the frames' sizes unrecorded, as the deprecated Cluster.PutFrame does.
	NoSizes bool
}

// timeout returns how long one attempt to write so many bytes may take.
func (o *Options) timeout(bytes int) time.Duration {
	timeout := redismaster.StallTimeout + time.Duration(bytes/MinRate)*time.Second
	if o.Once {
		timeout += redismaster.StallTimeout
	}
	return timeout
}

// Store atomically stores frames with their counts, formats and announcements, and records their
// sizes. No write may be skipped. The limit is 10,000 keys and 512 MiB. Do not modify the data
// until it returns. A frame that cannot be announced is still stored, and the cluster's owner
// announces it.
//
// Without Options.Once, a lost reply is not retried: that could recreate a frame that readers
// have already released.
//
// Errors: ErrOutcomeUnknown, ErrOverloaded (maxmemory is reached), ErrTooLarge,
// ErrInvalidArgument (invalid key), ErrConflict (repeated conflicts with other writers of the
// same frames), ErrUnavailable (not stored). ErrUnavailable with Field "replicas" comes with
// results: the master has the frames, but too few replicas confirmed them in time.
func Store(ctx context.Context, m *redismaster.Client, writes []Write, o Options) ([]Stored, error) {
	frames := make([]LaneFrame, len(writes))
	for i := range writes {
		frames[i] = writes[i].LaneFrame()
	}
	return Share(ctx, o.Sharer, frames, func(onStored func([]Stored)) ([]Stored, error) {
		stored, err := StoreLanes(ctx, m, []Lane{{Frames: frames, OnStored: onStored}}, o)
		return stored[0], err
	})
}

// StoreLanes is like [Store] for ingestion, which shares the frames of each lane before it
// combines lanes into one call.
func StoreLanes(ctx context.Context, m *redismaster.Client, lanes []Lane, o Options) ([][]Stored, error) {
	c := &call{master: m, lanes: lanes, opts: o}
	err := c.store(ctx)
	return c.results, err
}

// StorePairs is like [Store] for keys that need not be those of a frame. It sends only the MSET.
func StorePairs(ctx context.Context, m *redismaster.Client, pairs []Pair, o Options) error {
	var total load
	if total.add(pairs); total.err() != nil || len(pairs) == 0 {
		return total.err()
	}

	wait := o.replicaWait(m, total.bytes)
	return m.Do(ctx, false, func(cn *redismaster.Conn) error {
		end := cn.Within(ctx, o.timeout(total.bytes))
		sendMSET(cn, pairs)
		err := wait.flush(cn)
		if err == nil {
			err = cn.Status()
		}
		err = wait.readFirstStep(cn, true, err)
		if !end() {
			cn.Broken = true
		}
		if err != nil {
			return err
		}
		return wait.finish(ctx, cn)
	})
}

// StoreAnnounced is like [Store] for a frame whose keys and announcement the caller has built.
// It returns the mark of the announced frame, or 0 if that is unknown.
func StoreAnnounced(ctx context.Context, m *redismaster.Client, pairs []Pair, a groupstore.Announcement, o Options) (int64, error) {
	if err := a.Check(); err != nil {
		return 0, err
	}
	f := LaneFrame{Frame: a.Frame.String(), Pairs: pairs, Format: a.Format, Announce: true, WantMark: true}
	c := &call{master: m, lanes: []Lane{{Frames: []LaneFrame{f}}}, opts: o, announcement: &a}
	err := c.store(ctx)
	return c.results[0][0].Mark, err
}

// call holds the state of one write across its attempts.
type call struct {
	master       *redismaster.Client
	lanes        []Lane
	opts         Options
	announcement *groupstore.Announcement // if not nil, it replaces that of the only frame

	announces bool // at least one frame has Announce
	wait      replicaWait

	results [][]Stored
	sent    bool // the transaction of this attempt may have been executed
	// unannounced holds the arguments of an announcement that failed in the transaction.
	unannounced []string
	once
}

func (c *call) store(ctx context.Context) error {
	frames, bytes, err := c.prepare()
	if err != nil || frames == 0 {
		return err
	}
	c.wait = c.opts.replicaWait(c.master, bytes)
	timeout, run := c.opts.timeout(bytes), c.storeAll
	if c.opts.Once {
		run = c.storeNew
	}
	uncertain := false // an attempt was sent and not answered
	attempt := func(cn *redismaster.Conn) error {
		end := cn.Within(ctx, timeout)
		c.sent = false
		err := c.prepareLibrary(cn)
		if err == nil {
			err = run(cn)
		}
		if !end() {
			cn.Broken = true
		}
		if err == nil {
			err = c.wait.finish(ctx, cn)
		}
		uncertain = uncertain || c.sent && isLost(err) && !redismaster.IsFinal(err)
		return err
	}
	for err = c.master.Do(ctx, c.opts.Once, attempt); err == nil && c.lacking != nil; err = c.master.Do(ctx, true, attempt) {
		if err = c.subscribe(ctx); err != nil {
			break
		}
	}
	c.announceLate(ctx)
	if c.opts.Once && uncertain && (errors.Is(err, wire.ErrUnavailable) || ctx.Err() != nil) {
		err = redismaster.WithCode(wire.CodeOutcomeUnknown, "the operation may or may not have been applied", err)
	}
	return err
}

// prepare makes room for the results, and checks the limits.
func (c *call) prepare() (frames, bytes int, err error) {
	c.results = make([][]Stored, len(c.lanes))
	var total load
	for i, l := range c.lanes {
		if len(l.Frames) > 0 {
			c.results[i], frames = make([]Stored, len(l.Frames)), frames+len(l.Frames)
		}
		for j := range l.Frames {
			total.add(l.Frames[j].Pairs)
			c.announces = c.announces || l.Frames[j].Announce
		}
	}
	if err = total.err(); err == nil && c.opts.Once {
		err = c.once.prepare(c.lanes)
	}
	return frames, total.bytes, err
}

// load sums up the pairs of one call.
type load struct {
	pairs, bytes int
	invalid      error // of the first invalid pair
}

func (l *load) add(pairs []Pair) {
	for _, p := range pairs {
		switch l.pairs, l.bytes = l.pairs+1, l.bytes+len(p.Value); {
		case l.invalid != nil:
		case p.Key == "" || len(p.Key) > maxKey:
			l.invalid = invalid("key", "length %d is out of range: give 1 to %d", len(p.Key), maxKey)
		case len(p.Value) > wire.MaxFrame:
			l.invalid = wire.InField(p.Key, wire.Errorf(wire.CodeTooLarge, "value of %d bytes exceeds the frame limit of %d", len(p.Value), wire.MaxFrame))
		}
	}
}

func (l *load) err() error {
	switch {
	case l.pairs > maxPairs:
		return wire.Errorf(wire.CodeTooLarge, "%d values exceed the limit of %d per write", l.pairs, maxPairs)
	case l.invalid == nil && l.bytes > maxBytes:
		return wire.Errorf(wire.CodeTooLarge, "%d bytes exceed the limit of %d per write", l.bytes, maxBytes)
	}
	return l.invalid
}

// storeAll stores every frame, in one round trip.
func (c *call) storeAll(cn *redismaster.Conn) error {
	tx := transaction{call: c}
	for i, l := range c.lanes {
		for j := range l.Frames {
			tx.add(&l.Frames[j], &c.results[i][j])
		}
	}
	done, err := tx.execute(cn)
	if err == nil && !done {
		return redismaster.Final(wire.Errorf(wire.CodeInternal, "Redis aborted the transaction and stored nothing; write again"))
	}
	return err
}

// reportStored gives each lane its results, before the replicas have confirmed them.
func (c *call) reportStored() {
	for i, l := range c.lanes {
		if l.OnStored != nil {
			l.OnStored(c.results[i])
		}
	}
}

// announceFunction returns the Lua function that announces the call's frames. Only group_adopt
// takes LaneFrame.LeastCount.
func (c *call) announceFunction() redismaster.Function {
	if c.opts.Once {
		return groupstore.FnAdopt
	}
	return groupstore.FnAnnounce
}

// prepareLibrary lets the transaction announce its frames on a new master. Otherwise the
// cluster's owner could announce them before announceLate, without their time, format and meta.
func (c *call) prepareLibrary(cn *redismaster.Conn) error {
	if !c.announces {
		return nil
	}
	return groupstore.Library.Prepare(cn, c.announceFunction())
}

// announceLate repeats an announcement that failed because the Lua library was not loaded. It
// loads the library, before the writer's next frames can overtake these.
func (c *call) announceLate(ctx context.Context) {
	if c.unannounced == nil {
		return
	}
	if _, err := c.master.Call(ctx, groupstore.Library, c.announceFunction(), true, nil, c.unannounced); err != nil {
		c.master.Log().Debug("stored frames are left for the cluster's owner to announce", "err", err)
	}
}

// isLost reports whether err is an error other than a reply of Redis.
func isLost(err error) bool { return err != nil && resp.CodeOf(err) == "" }
