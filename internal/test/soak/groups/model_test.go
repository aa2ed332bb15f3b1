package groups

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path"
	"reflect"
	"slices"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// Each frame has the small size. Most also have the large one.
const (
	small = "4x4"
	large = "8x8"
)

const (
	// keepAll is a keep_last that no scenario reaches.
	keepAll = 1000
	// maxDeliveries is how many deliveries that count make a frame fail.
	maxDeliveries = 3
)

type source struct {
	id       wire.SourceID
	on       map[wire.NodeTag]wire.ClusterName // its mappings
	used     map[wire.ClusterName]bool         // every cluster that it was ever mapped to
	frames   []*frame                          // by their numbers
	local    bool                              // its next mapping is local
	placed   bool                              // its mappings are placed
	allSizes bool                              // each frame has both sizes
}

type frame struct {
	key    wire.FrameKey
	sizes  map[string][]byte
	fields frames.PutOptions
	// garbled marks an announcement that breaks the rules. It may be skipped, and must then be counted.
	garbled bool
	// mayBeLost marks a frame of a local source whose agent has ended.
	mayBeLost bool
}

type group struct {
	name      wire.GroupName
	keepLast  int
	spread    bool
	size      string
	permanent bool
	patterns  []string
	consumers []*consumer
	subs      map[wire.SourceID]*subscription
	// unreadResponses counts the answers that a consumer did not read. Each may have used up one delivery.
	unreadResponses int
	// destroyed is set once a fault may have destroyed the group on some cluster. Sources that it
	// gets there soon afterwards also report a restart.
	destroyed bool
}

func (g *group) wants(s *source) bool {
	return slices.ContainsFunc(g.patterns, func(p string) bool { ok, _ := path.Match(p, string(s.id)); return ok })
}

// subscription is what a group is owed of a source, on all clusters together.
type subscription struct {
	*source
	group      *group
	first      int // the first frame that is owed
	deliveries map[int]*delivery
	newest     int // the newest frame that was delivered

	// mayDrop is set once there was a cause for drops, other than a frame's own fault.
	mayDrop bool
	// remapped is set once its counters in Redis no longer cover all frames that are owed.
	remapped bool
	// A fault may have destroyed the frames before destroyedBelow, together with their counters.
	destroyedBelow int
	destroyed      bool
	// switched is set once the group may have changed to another copy, which it reports as a restart.
	switched bool
	// mayLackReport is set when the owner of one of the source's former clusters stops. If the owner
	// has not stored its report by then, the next keeper reports a restart.
	mayLackReport bool
	// restarted is set if the group has acknowledged a frame with that field since then.
	restarted bool
	// doubtful counts the frames that were held during such a fault. They may also count as dropped.
	doubtful int64
}

func (s *subscription) String() string { return fmt.Sprintf("%s of %s", s.id, s.group.name) }

// delivery is the history of one frame in one group.
type delivery struct {
	sub       *subscription
	number    int
	id        string
	held      bool
	counted   int // returns that count towards maxDeliveries
	acked     bool
	failed    bool
	dropped   int64
	restarted bool
}

func (s *subscription) delivery(number int) *delivery {
	if s.deliveries[number] == nil {
		s.deliveries[number] = &delivery{sub: s, number: number}
	}
	return s.deliveries[number]
}

// skippable reports whether a frame may be skipped through its own fault.
func (s *subscription) skippable(number int) bool {
	f := s.frames[number]
	return f.garbled || f.mayBeLost || s.group.size != "" && f.sizes[s.group.size] == nil
}

// tally sums up a subscription as the group's programs have seen it.
type tally struct {
	owed, acked, failed, held int64
	skippable                 int64 // of the frames that are neither acknowledged nor failed
	reported, reporting       int64 // the field dropped on acknowledged and on held frames
	missedSinceFault          int64
	// returned counts the frames that may have failed before. Such a frame is delivered alone,
	// so the agent keeps it for the next request if it turns up while a batch is collected.
	returned int64
}

func (s *subscription) tally() (n tally) {
	for number := s.first; number < len(s.frames); number++ {
		d := s.delivery(number)
		n.owed++
		switch {
		case d.acked:
			n.acked++
			n.reported += d.dropped
			continue
		case d.failed:
			n.failed++
		case d.held:
			n.held++
			n.reporting += d.dropped
		case s.skippable(number):
			n.skippable++
		}
		if !d.held && d.counted+s.group.unreadResponses > 0 {
			n.returned++
		}
		if number >= s.destroyedBelow {
			n.missedSinceFault++
		}
	}
	return n
}

// deliver checks and records the frames of one answer.
func (c *consumer) deliver(batch []received) error {
	perSource := map[wire.SourceID]int{}
	for _, got := range batch {
		key, size, _ := wire.ParseDataKey(got.Key)
		s, number := c.group.subs[got.Source], int(key.Number)
		if s == nil || key.Source() != got.Source || number < s.first || number >= len(s.frames) {
			return fmt.Errorf("%s is not owed to the group", got.Key)
		}
		if !slices.ContainsFunc(c.hello.Sources, got.Source.Matches) {
			return fmt.Errorf("%v gets %s, but names %v", c, got.Key, c.hello.Sources)
		}
		d := s.delivery(number)
		err := s.frames[number].check(got, size)
		if perSource[got.Source]++; err == nil {
			err = d.check(got, len(batch), perSource[got.Source])
		}
		if err != nil {
			return fmt.Errorf("%s: %w", got.Key, err)
		}
		d.id, d.held, d.dropped, d.restarted = got.ID, true, got.Dropped, got.Restarted
		s.newest = max(s.newest, number)
		c.held = append(c.held, d)
	}
	return nil
}

// check returns an error if the frame may not be delivered now.
func (d *delivery) check(got received, inBatch, ofSource int) error {
	s := d.sub
	switch {
	case d.acked:
		return fmt.Errorf("it is delivered after its acknowledgement")
	case d.held:
		return fmt.Errorf("it is delivered while a consumer holds it")
	case d.id != "" && d.id != got.ID:
		return fmt.Errorf("it has the ID %s, and had %s: the group reads two copies", got.ID, d.id)
	case d.id == "" && d.number < s.newest && !s.group.spread:
		return fmt.Errorf("it is first delivered after frame %d", s.newest)
	case d.counted >= maxDeliveries || d.failed:
		return fmt.Errorf("it is delivered after it has failed")
	case d.counted == maxDeliveries-1 && inBatch > 1:
		return fmt.Errorf("its last delivery is one of %d frames", inBatch)
	case s.group.keepLast == 1 && ofSource > 1:
		return fmt.Errorf("it is the second frame of its source in a batch, with keep_last 1")
	case got.Restarted && !s.group.destroyed && !s.switched && !s.mayLackReport:
		return fmt.Errorf("it has restarted, but nothing was destroyed")
	case got.Dropped < 0:
		return fmt.Errorf("it reports %d dropped frames", got.Dropped)
	}
	return nil
}

// check compares a delivered frame with the written one.
func (f *frame) check(got received, size string) error {
	sameJSON := func(a, b []byte) bool {
		var x, y any
		return json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && reflect.DeepEqual(x, y)
	}
	want := f.fields
	switch {
	case !bytes.Equal(got.data, f.sizes[size]):
		return fmt.Errorf("it has the data %q, want %q", got.data, f.sizes[size])
	case f.garbled:
		return nil
	case !want.Time.IsZero() && got.Time.UnixMilli() != want.Time.UnixMilli():
		return fmt.Errorf("it has the time %v, want %v", got.Time, want.Time)
	case want.Format != "" && got.Format != want.Format:
		return fmt.Errorf("it has the format %q, want %q", got.Format, want.Format)
	case len(want.Meta)+len(got.Meta) > 0 && !sameJSON(got.Meta, []byte(want.Meta)):
		return fmt.Errorf("it has the meta %q, want %q", got.Meta, want.Meta)
	}
	return nil
}

// outcome is what a consumer does with a frame.
type outcome int

const (
	acknowledged outcome = iota
	rejected             // the delivery counts
	unused
)

// release records the end of held frames.
func (c *consumer) release(list []*delivery, result outcome) {
	for _, d := range list {
		d.held = false
		switch result {
		case acknowledged:
			d.acked = true
			d.sub.restarted = d.sub.restarted || d.restarted
		case rejected:
			d.counted++
		}
	}
	c.held = slices.DeleteFunc(slices.Clone(c.held), func(d *delivery) bool { return !d.held })
}

// destroy records a fault that may have destroyed the subscription's frames and counters.
func (s *subscription) destroy() {
	s.destroyed, s.destroyedBelow, s.restarted = true, len(s.frames), false
	s.mayDrop, s.remapped = true, true
	for _, d := range s.deliveries {
		if d.held {
			s.doubtful++
			d.restarted = false // it tells of an earlier fault
		}
	}
}

// checkCounters compares the model with the counters of the group's queues for the source.
func (s *subscription) checkCounters(queues []wire.GroupSource) error {
	var sum wire.GroupSource
	for _, q := range queues {
		sum.Waiting += q.Waiting
		sum.Pending += q.Pending
		sum.Acknowledged += q.Acknowledged
		sum.Dropped += q.Dropped + q.Lost + q.Failed + q.WithoutSize
		sum.Unreported += q.Unreported
	}
	n := s.tally()
	open, queued := n.owed-n.acked-n.failed, sum.Waiting+sum.Pending
	var problem string
	switch {
	case sum.Pending > n.held+n.returned || sum.Pending < n.held-s.doubtful:
		problem = "the pending frames are not those that consumers hold"
	case queued > open:
		problem = "more frames are queued than are owed"
	case !s.mayDrop && queued < open-n.skippable:
		problem = "frames are gone without a cause"
	case s.remapped:
	case sum.Acknowledged != n.acked || n.owed != sum.Acknowledged+sum.Dropped+queued:
		problem = "the counters do not add up to the frames written"
	case sum.Pending == n.held && sum.Dropped != n.reported+n.reporting+sum.Unreported:
		problem = "the skipped frames do not add up to the reports"
	}
	if problem == "" {
		return nil
	}
	return fmt.Errorf("%v: %s: the model has %+v, Redis %+v", s, problem, n, queues)
}

// checkReports checks, after the group has acknowledged the source's last frame, that its
// programs were told of each frame that they missed.
func (s *subscription) checkReports() error {
	n := s.tally()
	missed := n.owed - n.acked
	minimum := missed
	if s.restarted && s.destroyed {
		minimum = n.missedSinceFault
	}
	if n.reported < minimum || n.reported > missed+s.doubtful {
		return fmt.Errorf("%v: the group missed %d frames and was told of %d (restarted: %v): %+v", s, missed, n.reported, s.restarted, n)
	}
	if !s.mayDrop && missed > n.failed+n.skippable {
		return fmt.Errorf("%v: frames were dropped without a cause: %+v", s, n)
	}
	return nil
}
