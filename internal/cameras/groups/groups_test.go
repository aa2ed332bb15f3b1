package groups

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestFramesOfOldWritersReachEachGroup(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.write("cam-1", 1, 1, 2) // while nobody listens
	fx.runKeeper()
	testkit.Until(t, "the last of them is the history", func() error {
		if n := fx.rdb.Exists(t.Context(), frame("cam-1", 1).Count(), frame("cam-1", 2).Count()).Val(); n != 1 {
			return fmt.Errorf("%d are there", n)
		}
		return nil
	})
	a := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "a", KeepLast: 100, Last: 1})
	own := fx.join(wire.Consume{Sources: []string{"cam-*"}, Size: "8x8", KeepLast: 100})
	defer a.Close(false)
	defer own.Close(false)
	fx.write("cam-1", 1, 10, 11, 12)
	for c, want := range map[*Consumer]string{a: "[2 10 11 12]", own: "[10 11 12]"} {
		numbers, ids := fx.take(c, strings.Count(want, " ")+1)
		if fmt.Sprint(numbers) != want {
			t.Errorf("got frames %v, want %s", numbers, want)
		}
		if err := c.End(t.Context(), ids, nil); err != nil {
			t.Error(err)
		}
	}
	testkit.Until(t, "all but the history is gone", func() error {
		if left := fx.rdb.Keys(t.Context(), "ref__*").Val(); len(left) > 1 {
			return fmt.Errorf("%q are left", left)
		}
		return nil
	})
}

func TestConsumerGetsSourcesMappedLater(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.runKeeper()
	in := wire.Consume{Consumer: "ABCDEFGHIJKLMNOP", Sources: []string{"cam-[1-3]"}, KeepLast: 10}
	c, answer, err := fx.Open(t.Context(), in)
	if err != nil || answer.Sources != 0 || len(answer.Notes) != 1 || !strings.Contains(answer.Notes[0], "no source matches") {
		t.Fatalf("got %+v, %v", answer, err)
	}
	defer c.Close(false)
	fx.mapSource("cam-2", `{"groups":true,"ref_count":1}`)
	testkit.Until(t, "the group has the source", func() error {
		if s, err := clusterpool.Groups(fx.cluster).GroupState(t.Context(), c.self.Group); err != nil || len(s.Sources) != 1 || s.Sources[0].Owner != c.self.ID {
			return fmt.Errorf("%+v, %v", s, err)
		}
		return nil
	})
	fx.write("cam-2", 1, 5)
	if numbers, _ := fx.take(c, 1); numbers[0] != 5 {
		t.Errorf("got frame %d", numbers[0])
	}
}

func TestInvalidConsumersAreRefused(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.mapSource("plain", `{}`)
	for _, c := range []struct {
		in      wire.Consume
		code    error
		field   string
		message string
	}{
		{wire.Consume{Sources: []string{"nobody"}}, wire.ErrNotFound, "sources", "source map nobody --groups"},
		{wire.Consume{Sources: []string{"plain"}}, wire.ErrConflict, "sources", "source metadata plain --node-tag t1 --groups"},
		{wire.Consume{}, wire.ErrInvalidArgument, "sources", "1 to"},
		{wire.Consume{Sources: []string{"cam-[1"}}, wire.ErrInvalidArgument, "sources", "not a valid pattern"},
		{wire.Consume{Sources: []string{"cam-1"}, Group: "a b"}, wire.ErrInvalidArgument, "group", "letters"},
		{wire.Consume{Sources: []string{"cam-1"}, KeepLast: 1_000_000_000}, wire.ErrInvalidArgument, "keep_last", "1000000"},
		{wire.Consume{Sources: []string{"cam-1"}, NodeTag: "t9"}, wire.ErrNotFound, "sources", `on node tag "t9"`},
	} {
		c.in.Consumer = "ABCDEFGHIJKLMNOP"
		_, _, err := fx.Open(t.Context(), c.in)
		if !errors.Is(err, c.code) || wire.AsError(err).Field != c.field || !strings.Contains(err.Error(), c.message) {
			t.Errorf("%+v: got %v, want %v in %s with %q", c.in, err, c.code, c.field, c.message)
		}
	}
}

func TestConsumerResumesAfterAgentLoss(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.runKeeper()
	in := wire.Consume{Consumer: "ABCDEFGHIJKLMNOP", Sources: []string{"cam-1"}, Group: "g", KeepLast: 100}
	first, _, err := fx.Open(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	fx.write("cam-1", 1, 1, 2, 3)
	_, ids := fx.take(first, 3)
	first.Close(true) // the agent ends
	in.Held = ids[:2]
	again, _, err := fx.Open(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close(false)
	if err := again.End(t.Context(), ids[:2], nil); err != nil {
		t.Fatal(err)
	}
	if numbers, _ := fx.take(again, 1); numbers[0] != 3 {
		t.Errorf("got frame %d, want 3, of which the consumer did not know any more", numbers[0])
	}
	s, err := clusterpool.Groups(fx.cluster).GroupState(t.Context(), "g")
	if err != nil || s.Sources[0].Acknowledged != 2 || s.Sources[0].Redelivered != 1 {
		t.Errorf("got %+v, %v", s.Sources, err)
	}
}

func TestGroupKeepsOnlyNewestFrame(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.runKeeper()
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}})
	defer c.Close(false)
	fx.write("cam-1", 1, 1, 2, 3, 4, 5)
	testkit.Until(t, "four were dropped", func() error {
		if s, err := clusterpool.Groups(fx.cluster).GroupState(t.Context(), c.self.Group); err != nil || s.Sources[0].Dropped != 4 {
			return fmt.Errorf("%+v, %v", s.Sources, err)
		}
		return nil
	})
	got, err := c.Take(t.Context(), Want{Frames: 8, Wait: time.Second})
	if err != nil || len(got.List) != 1 || got.List[0].Dropped != 4 || got.List[0].Width != 64 || got.List[0].Height != 48 {
		t.Errorf("got %+v, %v", got, err)
	}
}

// As after a failover to a replica that had not heard of the acknowledgement.
func TestFrameIsRedeliveredAfterLostAcknowledgement(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.runKeeper()
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 10})
	defer c.Close(false)
	fx.write("cam-1", 1, 1)
	_, ids := fx.take(c, 1)
	// The consumer is done with it, and Redis does not know.
	h, m := c.find(ids[0])
	fx.must(m.EndForward(&membership.Forwarding{}, ids[0], &h, nil))
	testkit.Until(t, "a subscription", func() error {
		if channels, err := fx.rdb.PubSubChannels(t.Context(), c.self.ReadyChannel()).Result(); len(channels) == 0 {
			return fmt.Errorf("none: %v", err)
		}
		return nil
	})
	fx.rdb.Do(t.Context(), "CLIENT", "KILL", "TYPE", "pubsub")
	if numbers, _ := fx.take(c, 1); numbers[0] != 1 {
		t.Errorf("got frame %d", numbers[0])
	}
}

func TestResponseSizeIsBounded(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.runKeeper()
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, KeepLast: 100})
	defer c.Close(false)
	big := strings.Repeat("x", 8<<20)
	for n := range 8 {
		f := frame("cam-1", n)
		if err := fx.rdb.MSet(t.Context(), f.Data("8x8"), big, f.Count(), 1).Err(); err != nil {
			t.Fatal(err)
		}
	}
	for seen := 0; seen < 8; {
		got, err := c.Take(t.Context(), Want{Frames: 8, Wait: time.Minute, Linger: 5 * time.Second})
		if err != nil || len(got.List) == 0 || got.bytes() > maxAnswer {
			t.Fatalf("%d frames, %v", len(got.List), err)
		}
		seen += len(got.List)
		got.Release()
	}
}
