package groups

import (
	"crypto/rand"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// enter connects a consumer of all sources over the protocol.
func (b *fixture) enter(keepLast int) *served {
	b.t.Helper()
	s := b.connect()
	s.say(fmt.Sprintf(`{"consumer":%q,"sources":["*"],"group":"g","keep_last":%d}`, rand.Text(), keepLast))
	var answer wire.Consuming
	if s.add(&answer); answer.Error != nil {
		b.t.Fatal(answer.Error)
	}
	return s
}

// request sends a request, and compares the numbers of the frames in its answer.
func (s *served) request(line string, numbers ...uint64) []wire.ConsumedFrame {
	s.t.Helper()
	s.say(line)
	var a wire.ConsumeAnswer
	s.add(&a)
	var got []uint64
	for _, f := range a.Frames {
		key, _, _ := wire.ParseDataKey(f.Key)
		got = append(got, key.Number)
		io.CopyN(io.Discard, s.in, f.Length)
	}
	if a.Error != nil || fmt.Sprint(got) != fmt.Sprint(numbers) {
		s.t.Fatalf("%s: got frames %v, %v, want %v", line, got, a.Error, numbers)
	}
	return a.Frames
}

const takeOne = `{"take":1,"wait_ms":30000}`

func (s *served) leave() {
	s.Close()
	<-s.done
}

func TestUnusedDeliveriesDoNotCount(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	b.enter(10).leave()
	b.put("cam-1", 1, 2)
	for n := 1; n <= 12; n++ {
		s := b.enter(10)
		switch n % 3 {
		case 0:
			got := s.request(`{"take":2,"wait_ms":30000}`, 1, 2) // in one batch, like new frames
			if s.request(fmt.Sprintf(`{"nack":[%q,%q],"unused":true}`, got[0].ID, got[1].ID)); got[0].Deliveries != n {
				t.Errorf("delivery %d says %d", n, got[0].Deliveries)
			}
		case 1: // the consumer stops in the middle of an answer
			s.say(takeOne)
			s.Read(make([]byte, 1))
			s.say(`{"nack":["*"],"unused":true}`)
		case 2: // the consumer is gone before the agent can send anything
			s.say(takeOne)
			b.await("g", "the frame is taken", func(s frames.GroupSource) bool { return s.Pending == 1 })
		}
		s.leave()
	}
	s := b.enter(10)
	for range 3 {
		s.request(fmt.Sprintf(`{"nack":[%q]}`, s.request(takeOne, 1)[0].ID))
	}
	s.request(takeOne, 2)
}

func TestDelayPausesOnlyTheFramesSource(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1", "cam-2")
	s := b.enter(2)
	b.put("cam-1", 1, 2)
	begin := time.Now()
	s.request(fmt.Sprintf(`{"nack":[%q],"delay_ms":300}`, s.request(takeOne, 1)[0].ID))
	again := s.request(takeOne, 1)
	if waited := time.Since(begin); waited < 299*time.Millisecond {
		t.Errorf("the frame came back after %v", waited)
	}
	s.request(fmt.Sprintf(`{"nack":[%q],"delay_ms":600000}`, again[0].ID))
	b.put("cam-2", 7)
	s.request(`{"take":8,"wait_ms":30000}`, 7)
	b.put("cam-1", 3) // displaces frame 1, which ends the pause
	s.request(`{"take":8,"wait_ms":30000}`, 2, 3)

	var a wire.ConsumeAnswer
	s.say(`{"nack":["x"],"delay_ms":600001}`)
	if s.add(&a); a.Error == nil || a.Error.Field != "delay_ms" {
		t.Errorf("too long a delay: got %+v", a)
	}
}

func TestReturnedFramesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	c := b.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 10})
	defer c.Close(false)
	b.put("cam-1", span(0, 7)...)
	_, ids := b.take(c, 6)
	for _, i := range []int{1, 4, 0, 5, 2, 3} {
		b.must(c.End(t.Context(), nil, ids[i:i+1]))
	}
	b.want(c, span(0, 7)...)
}

func TestLastDeliveryIsExclusive(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1", "cam-2")
	c := b.join(wire.Consume{Sources: []string{"cam-*"}, Group: "g", KeepLast: 10})
	defer c.Close(false)
	shift := func(d time.Duration) { // moves the deliveries in time
		c.mu.Lock()
		defer c.mu.Unlock()
		for id, h := range c.held {
			h.since = h.since.Add(d)
			c.held[id] = h
		}
	}
	b.put("cam-2", 7)
	innocent := b.one(c, 7)
	b.put("cam-1", 1)
	b.nack(c, b.one(c, 1))
	b.nack(c, b.one(c, 1))
	b.none(c)
	shift(time.Hour) // however slow the test is
	b.put("cam-2", 8)
	b.none(c)
	b.must(c.End(t.Context(), []string{innocent.ID}, nil))
	last := b.one(c, 1)
	shift(time.Hour)
	b.none(c)
	b.must(c.End(t.Context(), []string{last.ID}, nil))
	b.one(c, 8)

	// Neither pause lasts for a program that keeps its frames.
	b.put("cam-1", 2)
	b.nack(c, b.one(c, 2))
	b.nack(c, b.one(c, 2))
	b.none(c)
	shift(-time.Hour)
	b.one(c, 2)
	b.put("cam-2", 9)
	shift(-time.Hour)
	b.one(c, 9)
}

func TestIdleConsumerGivesUpItsSources(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1", "cam-2")
	idle := b.enter(10)
	idle.request(`{"idle":true}`)
	busy := b.enter(10)
	b.put("cam-1", 1)
	b.put("cam-2", 1)
	for range 2 {
		busy.request(fmt.Sprintf(`{"ack":[%q]}`, busy.request(takeOne, 1)[0].ID))
	}
	b.put("cam-1", 2)
	b.put("cam-2", 2)
	idle.request(takeOne, 2)
	busy.request(`{"take":8,"wait_ms":30000}`, 2)
}

func TestFormerAgentCannotActForAConsumerThatMoved(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	in := wire.Consume{Consumer: rand.Text(), Sources: []string{"cam-1"}, KeepLast: 10}
	open := func() *Consumer {
		c, _, err := b.Open(t.Context(), in)
		b.must(err)
		return c
	}
	former := open()
	b.put("cam-1", 1, 2)
	in.Resumed, in.Held = true, []string{b.one(former, 1).ID}
	c := open()
	defer c.Close(false)
	if got, err := former.Take(t.Context(), Want{Frames: 1}); err == nil {
		t.Errorf("the former agent took %+v", got.List)
	}
	former.End(t.Context(), nil, in.Held)
	<-former.ctx.Done() // it closes its connection
	former.Close(false)
	if f := b.want(c, 2); f.Deliveries != 1 || f.Restarted {
		t.Errorf("got %+v", f)
	}
	b.must(c.End(t.Context(), in.Held, nil))
	b.await(c.me.Group, "both frames came once", func(s frames.GroupSource) bool { return s.Acknowledged == 2 && s.Redelivered == 0 })
}
