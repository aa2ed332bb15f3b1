package membership

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/framedata"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// One goroutine plays all parts. The program, the writers and the listener also act during each call, when a
// membership has released its lock. Calls fail before or after their effect, and messages are late or lost.
func TestMembershipsFinishEachFrameOnceUnderRandomFaults(t *testing.T) {
	t.Parallel()
	random := testkit.Random(t)
	testkit.Repeat(t, func(t *testing.T) {
		for round := range 200 {
			w := newWorld(t, random, 1+round%2)
			for range 150 {
				w.step()
				w.check()
			}
			w.finish()
		}
	})
}

// world is a consumer with its program and its clusters.
type world struct {
	*consumer
	t        *testing.T
	random   *rand.Rand
	clusters []*cluster
	faulty   bool
	written  int
	working  map[groupstore.Mark]*cluster // the frames that the program has
	finished map[groupstore.Mark]bool     // those that it has acknowledged
	history  []string
}

func newWorld(t *testing.T, random *rand.Rand, clusters int) *world {
	w := &world{
		consumer: newConsumer(t, clusters), t: t, random: random, faulty: true,
		working: map[groupstore.Mark]*cluster{}, finished: map[groupstore.Mark]bool{},
	}
	w.cfg.Reader = w
	for _, m := range w.List() {
		c := &cluster{world: w, m: m, pending: map[groupstore.Mark]bool{}}
		m.store = c
		w.clusters = append(w.clusters, c)
	}

	return w
}

func (w *world) note(event ...any) { w.history = append(w.history, fmt.Sprintln(event...)) }

func (w *world) fatalf(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%s, after:\n%s", fmt.Sprintf(format, args...), strings.Join(w.history[max(0, len(w.history)-40):], ""))
}

func (w *world) oneIn(n int) bool     { return w.random.IntN(n) == 0 }
func (w *world) anyCluster() *cluster { return w.clusters[w.random.IntN(len(w.clusters))] }

func (w *world) step() {
	switch n := w.random.IntN(10); {
	case n == 0:
		w.anyCluster().m.Sync(w.t.Context())
	case n < 4:
		w.anyCluster().runLoop()
	default:
		w.disturb()
	}
}

// disturb does one of the things that can happen during a call.
func (w *world) disturb() {
	all := w.Lock()
	defer all.Unlock()

	c := w.anyCluster()
	switch n := w.random.IntN(40); {
	case n < 6:
		c.write()
	case n < 11:
		c.notify()
	case n < 22:
		w.take(all)
	case n < 28:
		w.end(all, true)
	case n < 31:
		w.end(all, false)
	case n < 34:
		w.note("flush")
		all.Flush(epoch)
	case n < 35:
		w.note("the wait ends")
		all.WithdrawCredit(epoch)
	case n < 36:
		w.note("the request ends")
		all.EndTake(epoch)
	case n < 37:
		w.note("idle")
		all.ReleaseUnsent()
	case n < 38:
		w.note("reconnect", c)
		c.m.state.connects.Add(1)
	case n < 39 && len(w.working) > 0:
		w.note("expire")
		all.Expire()
		clear(w.working)
	}
}

// take gives the program a frame, or else asks a cluster.
func (w *world) take(all Locked) {
	all.BeginTake()
	h, m := all.Next()
	if m == nil {
		all.Sweep()
		if next := all.NextDue(epoch); next != nil {
			w.note("ask", next.cluster.Name())
			all.Ask(next, &Fetch{Demand: groupstore.Demand{Frames: 1 + w.random.IntN(2)}, Push: true}, time.Now())
		}
		return
	}

	w.note("send", h.Mark)
	if w.working[h.Mark] != nil || w.finished[h.Mark] {
		w.fatalf("the program gets frame %s twice", h.Mark)
	}
	all.Send(m, epoch)
	w.working[h.Mark] = m.store.(*cluster)
}

// end acknowledges or returns one of the program's frames.
func (w *world) end(all Locked, ack bool) {
	marks := slices.Sorted(maps.Keys(w.working))
	if len(marks) == 0 {
		return
	}

	mark := marks[w.random.IntN(len(marks))]
	w.note("end", mark, "with ack", ack)
	delete(w.working, mark)
	if !ack {
		all.Return(idOf(mark), Unused)
		return
	}
	if _, isHeld := all.Ack(idOf(mark), epoch); !isHeld {
		w.fatalf("the membership has forgotten frame %s", mark)
	}
	w.finished[mark] = true
}

// check tests what must hold whenever no call is under way.
func (w *world) check() {
	for mark, c := range w.working {
		if !c.pending[mark] {
			w.fatalf("the program has frame %s, but Redis may give it to others", mark)
		}
	}

	for _, c := range w.clusters {
		s := c.m.state
		unsent := 0
		for _, h := range s.held {
			if h.Unsent {
				unsent++
			}
		}

		switch {
		case unsent != len(s.fetched):
			w.fatalf("%v has %d unsent frames, but %d wait for the program", c, unsent, len(s.fetched))
		case s.mustLeave() && len(s.held) > 0:
			w.fatalf("%v is %s, but holds frames", c, s.standing)
		case s.credit.isOut() && len(w.clusters) > 1:
			w.fatalf("%v has a credit, although there are several clusters", c)
		case s.isBusy() && len(s.work) == 0:
			w.fatalf("%v has work, but its loop sleeps", c)
		}
	}
}

// finish ends the faults, and lets the program acknowledge all frames.
func (w *world) finish() {
	w.faulty = false
	for range 4*w.written + 4 {
		all := w.Lock()
		w.end(all, true)
		w.take(all)
		all.Flush(epoch)
		all.Unlock()

		for _, c := range w.clusters {
			c.m.Sync(w.t.Context())
			c.runLoop()
		}
		w.check()
	}

	acknowledged := 0
	for _, c := range w.clusters {
		acknowledged += c.acknowledged
	}
	if acknowledged != w.written || len(w.finished) != w.written {
		w.fatalf("the program has finished %d frames and Redis %d, want %d", len(w.finished), acknowledged, w.written)
	}
}

// call makes a call whose effect is apply.
func (w *world) call(name string, apply func()) error {
	isLost := w.faulty && w.oneIn(20)
	for w.faulty && w.oneIn(3) {
		w.disturb()
	}
	w.note(name, "is lost:", isLost)
	if isLost {
		return errDown
	}

	apply()
	for w.faulty && w.oneIn(3) {
		w.disturb()
	}
	if w.faulty && w.oneIn(20) {
		w.note("its answer is lost")
		return errDown
	}

	return nil
}

func (w *world) Read(_ context.Context, _ *frames.Cluster, got []groupstore.Delivery) (*framedata.Batch, error) {
	return batchOf(got), w.call("read", func() {})
}

// cluster stands in for a group in Redis, as far as it concerns one consumer.
type cluster struct {
	store // the calls that the test does not cause
	world *world
	m     *Membership

	isMember     bool
	waiting      []groupstore.Mark
	pending      map[groupstore.Mark]bool
	acknowledged int
	credit       groupstore.Credit
	spentOn      groupstore.Mark // the frame that was pushed against credit
	pushes       []*push         // the messages on their way
}

func (c *cluster) String() string { return string(c.m.cluster.Name()) }

// runLoop makes one round of the membership's loop, if that has been signaled.
func (c *cluster) runLoop() {
	select {
	case <-c.m.state.work:
		c.m.work(c.world.t.Context())
	default:
	}
}

func (c *cluster) write() {
	c.world.written++
	mark := groupstore.Mark(strconv.Itoa(c.world.written))
	c.world.note("write", mark, "to", c)
	if !c.isMember || c.credit == 0 || c.spentOn != "" || len(c.waiting) > 0 {
		c.waiting = append(c.waiting, mark)
		return
	}

	c.pending[mark], c.spentOn = true, mark
	if !c.world.oneIn(4) {
		c.pushes = append(c.pushes, &push{deliveryOf(mark), c.credit})
	}
}

func (c *cluster) notify() {
	if len(c.pushes) > 0 {
		c.world.note("push", c.pushes[0].Mark)
		c.m.state.credit.latest.Store(c.pushes[0])
		c.pushes = c.pushes[1:]
	}
}

// withdraw ends any credit. It returns the pending frame that was pushed against the given one, or "".
func (c *cluster) withdraw(credit groupstore.Credit) (mark groupstore.Mark) {
	if credit == c.credit && c.pending[c.spentOn] {
		mark = c.spentOn
	}
	c.credit, c.spentOn = 0, ""

	return mark
}

func (c *cluster) ack(marks []groupstore.Mark) {
	for _, mark := range marks {
		if c.pending[mark] {
			delete(c.pending, mark)
			c.acknowledged++
		}
	}
}

func (c *cluster) putBack(marks ...groupstore.Mark) {
	for _, mark := range marks {
		if c.pending[mark] {
			delete(c.pending, mark)
			c.waiting = append(c.waiting, mark)
		}
	}
	slices.Sort(c.waiting)
}

func (c *cluster) putBackExcept(known []groupstore.Mark) {
	for mark := range c.pending {
		if !slices.Contains(known, mark) {
			c.putBack(mark)
		}
	}
}

func (c *cluster) deliver(d groupstore.Demand) (taken groupstore.Delivered) {
	c.ack(d.Done)
	if d.Withdraw != 0 {
		if mark := c.withdraw(d.Withdraw); mark != "" {
			return groupstore.Delivered{List: []groupstore.Delivery{deliveryOf(mark)}}
		}
	}

	for len(taken.List) < d.Frames && len(c.waiting) > 0 {
		taken.List = append(taken.List, deliveryOf(c.waiting[0]))
		c.pending[c.waiting[0]] = true
		c.waiting = c.waiting[1:]
	}
	if d.Credit != 0 && len(taken.List) == 0 {
		c.credit, c.spentOn, taken.Credited = d.Credit, "", true
	}

	return taken
}

func (c *cluster) Deliver(_ context.Context, _ groupstore.Consumer, d groupstore.Demand) (taken groupstore.Delivered, refusal error) {
	err := c.world.call(fmt.Sprintf("deliver %v %+v", c, d), func() {
		if c.isMember {
			taken = c.deliver(d)
		} else {
			refusal = wire.ErrNotFound
		}
	})
	if err != nil {
		return groupstore.Delivered{}, err
	}

	return taken, refusal
}

func (c *cluster) RevokeCredit(_ context.Context, _ groupstore.Consumer, credit groupstore.Credit) error {
	return c.world.call(fmt.Sprint("revoke ", credit), func() { c.putBack(c.withdraw(credit)) })
}

func (c *cluster) EndFrames(_ context.Context, _ groupstore.Consumer, _ groupstore.Outcome, marks []groupstore.Mark) (int, error) {
	return 0, c.world.call(fmt.Sprint("ack ", marks), func() { c.ack(marks) })
}

func (c *cluster) ReturnFrames(_ context.Context, _ groupstore.Consumer, marks []groupstore.Mark, _ groupstore.Return) (int, error) {
	return 0, c.world.call(fmt.Sprint("return ", marks), func() { c.putBack(marks...) })
}

func (c *cluster) ReturnUnknown(_ context.Context, _ groupstore.Consumer, known []groupstore.Mark) (int, error) {
	return 0, c.world.call(fmt.Sprint("return all but ", known), func() { c.putBackExcept(known) })
}

func (c *cluster) JoinGroupLate(context.Context, groupstore.Join) (groupstore.Joined, error) {
	j := groupstore.Joined{Born: "1", Entered: !c.isMember, Consumers: 2}
	return j, c.world.call(fmt.Sprint("join ", c), func() { c.isMember = true })
}

func (c *cluster) LeaveGroup(context.Context, groupstore.Consumer) (int, error) {
	return 0, c.world.call(fmt.Sprint("leave ", c), func() {
		c.isMember = false
		c.withdraw(0)
		c.putBackExcept(nil)
	})
}

func (*cluster) Subscribe(context.Context, groupstore.Plan) error                  { return nil }
func (*cluster) NoteTimes(context.Context, wire.GroupName, groupstore.Times) error { return nil }
