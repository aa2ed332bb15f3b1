package groups

import (
	"crypto/rand"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// dialConsumer connects a consumer of all sources over the protocol.
func (fx *fixture) dialConsumer(keepLast int) *consumerConn {
	fx.t.Helper()
	s := fx.connect()
	s.writeLine(fmt.Sprintf(`{"consumer":%q,"sources":["*"],"group":"g","keep_last":%d}`, rand.Text(), keepLast))
	var answer wire.Consuming
	if s.add(&answer); answer.Error != nil {
		fx.t.Fatal(answer.Error)
	}
	return s
}

// request sends a request, and compares the numbers of the frames in its answer.
func (s *consumerConn) request(line string, numbers ...uint64) []wire.ConsumedFrame {
	s.t.Helper()
	s.writeLine(line)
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

func (s *consumerConn) leave() {
	s.Close()
	<-s.done
}

func TestUnusedFramesDoNotCountTowardsDeliveryLimit(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.dialConsumer(10).leave()
	fx.put("cam-1", 1, 2)
	for n := 1; n <= 12; n++ {
		s := fx.dialConsumer(10)
		switch n % 3 {
		case 0:
			got := s.request(`{"take":2,"wait_ms":30000}`, 1, 2) // in one batch, like new frames
			if s.request(fmt.Sprintf(`{"nack":[%q,%q],"unused":true}`, got[0].ID, got[1].ID)); got[0].Deliveries != n {
				t.Errorf("delivery %d says %d", n, got[0].Deliveries)
			}
		case 1: // the consumer stops in the middle of an answer
			s.writeLine(takeOne)
			s.Read(make([]byte, 1))
			s.writeLine(`{"nack":["*"],"unused":true}`)
		case 2: // the consumer is gone before the agent can send anything
			s.writeLine(takeOne)
			fx.await("g", "the frame is taken", func(s groupstore.GroupSource) bool { return s.Pending == 1 })
		}
		s.leave()
	}
	s := fx.dialConsumer(10)
	for range 3 {
		s.request(fmt.Sprintf(`{"nack":[%q]}`, s.request(takeOne, 1)[0].ID))
	}
	s.request(takeOne, 2)
}

func TestNackDelayPausesOnlyOneSource(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1", "cam-2")
	s := fx.dialConsumer(2)
	fx.put("cam-1", 1, 2)
	start := time.Now()
	s.request(fmt.Sprintf(`{"nack":[%q],"delay_ms":300}`, s.request(takeOne, 1)[0].ID))
	again := s.request(takeOne, 1)
	if waited := time.Since(start); waited < 299*time.Millisecond {
		t.Errorf("the frame came back after %v", waited)
	}
	s.request(fmt.Sprintf(`{"nack":[%q],"delay_ms":600000}`, again[0].ID))
	fx.put("cam-2", 7)
	s.request(`{"take":8,"wait_ms":30000}`, 7)
	fx.put("cam-1", 3) // displaces frame 1, which ends the pause
	s.request(`{"take":8,"wait_ms":30000}`, 2, 3)

	var a wire.ConsumeAnswer
	s.writeLine(`{"nack":["x"],"delay_ms":600001}`)
	if s.add(&a); a.Error == nil || a.Error.Field != "delay_ms" {
		t.Errorf("too long a delay: got %+v", a)
	}
}

func TestReturnedFramesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 10})
	defer c.Close(false)
	fx.put("cam-1", span(0, 7)...)
	_, ids := fx.take(c, 6)
	for _, i := range []int{1, 4, 0, 5, 2, 3} {
		fx.must(c.End(t.Context(), nil, ids[i:i+1]))
	}
	fx.want(c, span(0, 7)...)
}

func TestFrameIsDeliveredAloneOnItsLastAttempt(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1", "cam-2")
	c := fx.join(wire.Consume{Sources: []string{"cam-*"}, Group: "g", KeepLast: 10})
	defer c.Close(false)
	shift := func(d time.Duration) { // moves the deliveries in time
		all := c.memberships.Lock()
		defer all.Unlock()
		for id := range all.Frames() {
			all.Amend(id, func(h membership.Held) membership.Held {
				h.Since = h.Since.Add(d)
				return h
			})
		}
	}
	fx.put("cam-2", 7)
	innocent := fx.expectFrame(c, 7)
	fx.put("cam-1", 1)
	fx.nack(c, fx.expectFrame(c, 1))
	fx.nack(c, fx.expectFrame(c, 1))
	fx.expectNoFrame(c)
	shift(time.Hour) // however slow the test is
	fx.put("cam-2", 8)
	fx.expectNoFrame(c)
	fx.must(c.End(t.Context(), []string{innocent.ID}, nil))
	last := fx.expectFrame(c, 1)
	shift(time.Hour)
	fx.expectNoFrame(c)
	fx.must(c.End(t.Context(), []string{last.ID}, nil))
	fx.expectFrame(c, 8)

	// Neither pause lasts for a program that keeps its frames.
	fx.put("cam-1", 2)
	fx.nack(c, fx.expectFrame(c, 2))
	fx.nack(c, fx.expectFrame(c, 2))
	fx.expectNoFrame(c)
	shift(-time.Hour)
	fx.expectFrame(c, 2)
	fx.put("cam-2", 9)
	shift(-time.Hour)
	fx.expectFrame(c, 9)
}

func TestIdleConsumerReleasesSources(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1", "cam-2")
	idle := fx.dialConsumer(10)
	idle.request(`{"idle":true}`)
	busy := fx.dialConsumer(10)
	fx.put("cam-1", 1)
	fx.put("cam-2", 1)
	for range 2 {
		busy.request(fmt.Sprintf(`{"ack":[%q]}`, busy.request(takeOne, 1)[0].ID))
	}
	fx.put("cam-1", 2)
	fx.put("cam-2", 2)
	idle.request(takeOne, 2)
	busy.request(`{"take":8,"wait_ms":30000}`, 2)
}

func TestMovedConsumerFencesFormerAgent(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	in := wire.Consume{Consumer: rand.Text(), Sources: []string{"cam-1"}, KeepLast: 10}
	open := func() *Consumer {
		c, _, err := fx.Open(t.Context(), in)
		fx.must(err)
		return c
	}
	former := open()
	fx.put("cam-1", 1, 2)
	in.Resumed, in.Held = true, []string{fx.expectFrame(former, 1).ID}
	c := open()
	defer c.Close(false)
	if got, err := former.Take(t.Context(), Want{Frames: 1}); err == nil {
		t.Errorf("the former agent took %+v", got.List)
	}
	former.End(t.Context(), nil, in.Held)
	<-former.ctx.Done() // it closes its connection
	former.Close(false)
	if f := fx.want(c, 2); f.Deliveries != 1 || f.Restarted {
		t.Errorf("got %+v", f)
	}
	fx.must(c.End(t.Context(), in.Held, nil))
	fx.await(c.self.Group, "both frames came once", func(s groupstore.GroupSource) bool { return s.Acknowledged == 2 && s.Redelivered == 0 })
}
