package membership

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/framedata"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
)

// epoch is the time in the tests that tell the machine what has happened.
var epoch = time.Unix(1e9, 0)

var errDown = wire.Errorf(wire.CodeUnavailable, "the cluster is down")

// consumer stands in for the Host and the Sharer. It reads the source "cam", and none of its clusters has a server.
type consumer struct {
	*Set
	shared []string // what the sharer was told
}

// newConsumer returns a consumer with memberships that have not joined yet. It claims the frames in held.
func newConsumer(t *testing.T, clusters int, held ...string) *consumer {
	records := storetest.New()

	c := &consumer{}
	c.Set = NewSet(Config{
		Spec: &wire.Consume{Held: held}, Host: c, Sharer: c, View: records.View, Log: slog.New(slog.DiscardHandler),
		Ready: make(chan struct{}, 1), Timeout: 3 * time.Second, Patience: Patience{Healthy: HealthyPatience, Slow: SlowPatience},
	})
	for i := range clusters {
		to := frames.New(frames.Config{}, wire.ClusterName(fmt.Sprint("c", i)), nil)
		t.Cleanup(func() { to.Close() })
		c.Add(to, new(atomic.Int64), func() {})
	}

	return c
}

// newJoined returns the memberships of a consumer that has joined and reconciled, and their machines.
func newJoined(t *testing.T, clusters int) (all Locked, machines []*machine) {
	all = newConsumer(t, clusters).Lock()
	t.Cleanup(all.Unlock)
	for _, m := range all.list {
		m.state.enter(groupstore.Joined{}, false)
		machines = append(machines, m.state)
	}

	return all, machines
}

func (*consumer) Names(source wire.SourceID) bool                     { return source == "cam" }
func (*consumer) Plan(wire.ClusterName) groupstore.GroupPlan          { return groupstore.GroupPlan{} }
func (*consumer) Index() uint64                                       { return 1 }
func (*consumer) Description() []byte                                 { return nil }
func (*consumer) IsOpen() bool                                        { return true }
func (*consumer) IsRecorded() bool                                    { return false }
func (*consumer) HasPassed(*frames.Cluster) bool                      { return false }
func (*consumer) ReportPassed(context.Context, *frames.Cluster) error { return nil }
func (*consumer) SourcesHeld()                                        {}
func (*consumer) Superseded()                                         {}

func (c *consumer) ShareIn(time.Duration)    { c.shared = append(c.shared, "share") }
func (c *consumer) Pause(time.Duration)      { c.shared = append(c.shared, "pause") }
func (c *consumer) Suspect(wire.ClusterName) { c.shared = append(c.shared, "suspect") }

func deliveryOf(mark groupstore.Mark) groupstore.Delivery {
	return groupstore.Delivery{Mark: mark, Frame: wire.NewFrameKey("cam", 0, 0, 1)}
}

func idOf(mark groupstore.Mark) string { return "cam-" + string(mark) }

func batchOf(got []groupstore.Delivery) *framedata.Batch {
	read := &framedata.Batch{}
	for _, d := range got {
		read.Frames = append(read.Frames, framedata.Frame{ConsumedFrame: wire.ConsumedFrame{ID: groupstore.ID(&d)}})
	}

	return read
}

// arrive takes frames through a fetch, so that they wait for the program.
func arrive(s *machine, list ...groupstore.Delivery) {
	s.startFetch(&Fetch{}, epoch)
	got := s.hold(list, epoch)
	s.endRead(got, batchOf(got), nil, nil)
	s.endFetch(nil)
}

// leaveCredit makes a fetch that finds no frame.
func leaveCredit(s *machine) {
	s.startFetch(&Fetch{Push: true}, epoch)
	sent := s.beginDelivery(s.planDelivery(), epoch)
	s.endFetch(s.endDelivery(sent, groupstore.Delivered{Credited: true}, nil, epoch))
}

func wantMarks(t *testing.T, what string, got []groupstore.Mark, want ...groupstore.Mark) {
	t.Helper()
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}
