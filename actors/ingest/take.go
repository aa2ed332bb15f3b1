package ingest

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/metadata"
)

// Options are the options of one Ingest call.
type Options struct {
	// Level selects when frames are acknowledged. Zero means the source's setting.
	Level ingest.Level
	// Grant is the memory of the frames' data. Ingest always releases it. If it is nil, Ingest
	// calls Admit.
	Grant *Grant

	// arrivals holds when each frame was read. If it is nil, they arrive with the call.
	// The pointer keeps Options comparable.
	arrivals *[]time.Time
	// isOnlyCopy says that the frames are deleted from their input afterwards, so Received is not enough.
	isOnlyCopy bool
}

// Ingest ingests frames of a source in order, and returns one result per frame once each
// has reached the requested level or failed. A bad frame does not affect the others. The
// caller must not modify the data afterwards; see Grant.Buffer.
//
// An error other than ctx.Err() means that no frame was accepted. If ctx ends, unfinished
// frames report ErrOutcomeUnknown, and a retry stores no frame twice.
//
// Errors: ErrNotFound (unknown source), ErrInvalidArgument (an invalid source or level, or
// a level with more replicas than a target has), ErrOverloaded with RetryAfter,
// ErrUnavailable (the service is not running), ctx.Err(). A frame's result may hold
// ErrInvalidArgument or ErrTooLarge with the field named; ErrOverloaded with RetryAfter
// (memory or the spool is full); ErrConflict (meta without groups); ErrDiskFull with RetryAfter (the frame must be spooled,
// and the disk is full); or ErrUnavailable or ErrOutcomeUnknown (a write failed and there
// is no spool or, with Field "replicas", replicas are missing).
func (s *Service) Ingest(ctx context.Context, source wire.SourceID, fs []ingest.Frame, opts Options) ([]ingest.Result, error) {
	c := &call{service: s, source: source, frames: fs, opts: opts, start: time.Now()}
	if err := c.begin(); err != nil {
		opts.Grant.Release()
		return nil, err
	}
	c.enqueue()
	c.data.drop() // the call's own reference
	select {
	case <-c.done:
		return c.results, nil
	case <-ctx.Done():
	}
	return c.partialResults(), ctx.Err()
}

// call is the state of one Ingest call.
type call struct {
	service *Service
	source  wire.SourceID
	frames  []ingest.Frame
	opts    Options
	level   ingest.Level
	// masterOnly is true if the level waits for no replica.
	masterOnly bool
	route      Route
	targets    []framewrite.Target // of route
	rules      framewrite.Rules
	start      time.Time
	data       dataRef

	mu      sync.Mutex
	results []ingest.Result // guarded by mu until done is closed
	waits   []int           // guarded by mu: targets that each frame waits for
	pending int             // guarded by mu: frames that wait
	done    chan struct{}
}

// dataRef is a reference count for the data of a call.
type dataRef struct {
	holds atomic.Int64
	free  func()
}

func (i *dataRef) hold() { i.holds.Add(1) }

func (i *dataRef) drop() {
	if i.holds.Add(-1) == 0 {
		i.free()
	}
}

// begin validates the call and reserves its memory.
func (c *call) begin() error {
	s := c.service
	if err := s.checkRunning(); err != nil {
		return err
	}
	if err := c.source.Validate(); err != nil {
		return wire.InField("source", err)
	}
	if err := c.opts.Level.Validate(); err != nil {
		return wire.InField("level", err)
	}
	var err error
	if c.route, err = s.cfg.Router.Route(c.source); err != nil {
		return err
	}
	if len(c.route.Targets) == 0 {
		return wire.Errorf(wire.CodeNotFound, "source %q has no mapping", c.source)
	}
	c.chooseLevel()
	c.targets = c.route.plannedTargets()
	c.rules = framewrite.Rules{Sizes: c.route.Settings.Sizes, Count: max(0, int64(c.route.Settings.RefCount)), Replicas: c.level.Replicas}
	if c.rules.Check(c.source, c.targets) != nil { // the targets have usable metadata, so the level is at fault
		return invalidField("ack", "%v", metadata.NotReplicated(c.source))
	}
	for _, t := range c.route.Targets {
		if n := c.level.Replicas; !t.Storage && n > t.Replicas {
			return invalidField("ack", "replicated:%d: %s has %d replicas; request fewer, or scale its cluster to %d members", n, t.Name, t.Replicas, n+1)
		}
	}
	if c.opts.Grant == nil && len(c.frames) > 0 {
		n := int64(0)
		for i := range c.frames {
			n += int64(c.frames[i].Bytes())
		}
		if c.opts.Grant, err = s.Admit(n); err != nil {
			return err
		}
	}
	c.data.hold()
	c.data.free = func() {
		c.frames = nil // the call may outlive its data
		c.opts.Grant.Release()
	}
	c.results = make([]ingest.Result, len(c.frames))
	c.waits = make([]int, len(c.frames))
	c.done = make(chan struct{})
	return nil
}

// enqueue gives each frame to the partitions of its targets.
func (c *call) enqueue() {
	perPartition := make([][]*entry, len(c.route.Targets))
	c.mu.Lock()
	c.pending = len(c.frames)
	for i := range c.frames {
		entries, err := c.entries(i)
		if err != nil {
			c.results[i].Error = wire.AsError(err)
			c.service.metrics.failed.WithLabelValues(string(wire.CodeOf(err))).Inc()
			c.finishLocked(i)
			continue
		}
		c.results[i].Level = c.level
		for t, e := range entries {
			if e != nil {
				c.waits[i]++
				perPartition[t] = append(perPartition[t], e)
			}
		}
		if c.waits[i] == 0 { // its reference count is zero at every target
			c.finishLocked(i)
		}
	}
	if len(c.frames) == 0 {
		close(c.done)
	}
	c.mu.Unlock()
	for t, entries := range perPartition {
		if len(entries) > 0 {
			c.deliver(&c.route.Targets[t], entries)
		}
	}
}

// entries returns frame i's entry for each target, or nil where its reference count is
// zero.
func (c *call) entries(i int) ([]*entry, error) {
	f := &c.frames[i]
	if f.Key != (wire.FrameKey{}) {
		c.results[i].Frame = f.Key.String()
	}
	if err := f.Check(c.source); err != nil {
		return nil, err
	}
	writes, err := c.plan(f)
	if err != nil {
		return nil, err
	}
	for t, w := range writes {
		if err := c.route.Targets[t].checkFits(w.Sizes); err != nil && !w.Skipped() {
			return nil, err
		}
	}

	arrived := c.start
	if c.opts.arrivals != nil {
		arrived = (*c.opts.arrivals)[i]
	}
	named := *f
	token := c.service.assignKey(c.source, &named)
	c.results[i].Frame = named.Key.String()
	out := make([]*entry, len(writes))
	for t, w := range writes {
		if w.Skipped() {
			continue
		}
		w.Key, w.Token = named.Key, token
		out[t] = &entry{Write: w, call: c, frame: i, level: c.level, masterOnly: c.masterOnly, arrived: arrived, unique: f.Key == (wire.FrameKey{}) && f.ID == "", noSpool: c.opts.Level.NoSpool}
		out[t].keyed = f.Key != (wire.FrameKey{})
		if out[t].complete(); c.route.Targets[t].Storage {
			if err := checkObjects(out[t].pairs); err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}

// plan returns a frame's write for each target. A frame without a key gets its number only
// afterwards, so that a refused frame leaves no gap.
func (c *call) plan(f *ingest.Frame) ([]framewrite.Write, error) {
	frame := framewrite.Frame{Key: f.Key, Sizes: f.Sizes, Count: f.Count, TTL: cmp.Or(f.TTL, c.route.Settings.ttl()), Time: f.Time, Format: f.Format, Meta: f.Meta}
	if f.Key == (wire.FrameKey{}) {
		frame.Key = wire.FrameKey{Prefix: string(c.source) + "?0?0"}
	}
	writes, err := framewrite.Plan(frame, c.targets, c.rules)
	if err != nil || c.level.Promise != ingest.Durable || c.service.hasSpool() {
		return writes, err
	}
	for _, t := range c.route.Targets {
		if !t.Storage {
			return nil, invalidField("level", "this agent has no spool, and %s is in memory: ask for another level", t.Name)
		}
	}
	return writes, nil
}

// deliver gives entries to the partition of a target.
func (c *call) deliver(t *Target, entries []*entry) {
	for _, e := range entries {
		c.data.hold()
		e.held = 1
	}
	for {
		p := c.service.partition(partitionKey{c.source, t.Name})
		if p.add(t, entries) {
			return
		}
		retry.Sleep(context.Background(), time.Millisecond) // the partition is closing
	}
}

// report records the result of frame i at one target.
func (c *call) report(i int, err error, spooled bool, s frames.Stored) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := &c.results[i]
	switch {
	case err != nil && r.Error == nil:
		r.Error = wire.AsError(err)
		c.service.metrics.failed.WithLabelValues(string(r.Error.Code)).Inc()
	case spooled:
		r.Level = ingest.Level{Promise: ingest.Durable}
	}
	if s.Duplicate {
		r.Duplicate, r.Frame = true, s.Frame
	}
	if c.waits[i]--; c.waits[i] == 0 {
		c.finishLocked(i)
	}
}

func (c *call) finishLocked(i int) {
	r := &c.results[i]
	if r.Error != nil {
		r.Level, r.Duplicate = ingest.Level{}, false
	} else {
		c.service.metrics.accepted(c, &c.frames[i], r)
	}
	if c.pending--; c.pending == 0 {
		close(c.done)
	}
}

// partialResults returns the partial results of a canceled call.
func (c *call) partialResults() []ingest.Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]ingest.Result, len(c.results))
	for i := range out {
		out[i] = c.results[i]
		if c.waits[i] > 0 {
			out[i] = ingest.Result{Frame: c.results[i].Frame, Error: wire.Errorf(wire.CodeOutcomeUnknown,
				"the call ended before the frame was acknowledged; a retry is safe")}
		}
	}
	return out
}

// chooseLevel sets the level that the results report. The default level is reported as Master, and
// also waits for the replicas that the cluster needs.
func (c *call) chooseLevel() {
	level := c.route.Settings.level(c.opts.Level)
	level.NoSpool = false // results report the promise alone

	switch level.Promise {
	case ingest.Received:
		if c.opts.Level.NoSpool || c.opts.isOnlyCopy {
			level = ingest.Level{}
		}
	case ingest.Durable:
		if c.opts.Level.NoSpool {
			level = ingest.Level{}
		}
	}

	c.masterOnly = level.Promise == ingest.Master || level.Promise == ingest.Received
	if level.Promise == "" {
		level.Promise = ingest.Master
	}
	c.level = level
}
