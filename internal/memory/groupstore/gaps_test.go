package groupstore_test

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

const gapsKey = "framedb:gaps:g:" + string(stageSource)

// withSlowStage is like withStage, for a stage that keeps one frame and a reader that keeps two.
func withSlowStage(t *testing.T, c *cluster) (stage, next groupstore.Consumer) {
	t.Helper()
	beginStay(t, c, stageSource, stageIndex)
	planStage(t, c)
	return consume(t, c, "stage", "S", 1, source), consume(t, c, "g", "A", 2, stageSource)
}

func planStage(t *testing.T, c *cluster, reports ...groupstore.Report) {
	t.Helper()
	sub := groupstore.Subscription{Group: "stage", ForwardTo: stageSource, Reports: reports}
	must(t, c.Subscribe(t.Context(), groupstore.Plan{
		Index:   stageIndex,
		Groups:  map[wire.GroupName]groupstore.GroupPlan{"stage": {KeepLast: 1}},
		Sources: []groupstore.SourcePlan{{Source: source, Stay: stageIndex, Subscriptions: []groupstore.Subscription{sub}}},
	}))
}

// takeNewest writes frames, of which the stage gets only the last.
func takeNewest(t *testing.T, c *cluster, stage groupstore.Consumer, numbers ...int) []groupstore.Mark {
	t.Helper()
	write(t, c, source, numbers...)
	return wantTaken(t, c, stage, uint64(numbers[len(numbers)-1]))
}

func wantGap(t *testing.T, got groupstore.Delivery, before int64, restarted bool) {
	t.Helper()
	if got.DroppedBefore != before || got.Restarted != restarted {
		t.Errorf("%s: got dropped_before %d and restarted %t, want %d and %t", got.Frame, got.DroppedBefore, got.Restarted, before, restarted)
	}
}

func TestGapPassesToTheNextForwardedFrame(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, next := withSlowStage(t, c)

	forward(t, c, stage, takeNewest(t, c, stage, 1)...)
	planStage(t, c, groupstore.Report{Index: 1, DroppedBefore: 10, Restarted: true})
	acknowledge(t, c, stage, takeNewest(t, c, stage, 2, 3))
	forward(t, c, stage, takeNewest(t, c, stage, 4, 5, 6)...)

	wantGap(t, wantNext(t, c, next, 1, 0), 0, false)
	returned := wantNext(t, c, next, 6, 0)
	wantGap(t, returned, 13, true)

	returnFrames(t, c, next, groupstore.Return{}, returned.Mark)
	wantGap(t, wantNext(t, c, next, 6, 0), 13, true)
	acknowledge(t, c, next, []groupstore.Mark{returned.Mark})

	forward(t, c, stage, takeNewest(t, c, stage, 7)...)
	wantGap(t, wantNext(t, c, next, 7, 0), 0, false)
	wantKeys(t, rdb, 0, gapsKey)
	if rdb.HExists(t.Context(), "framedb:group:g", "j"+string(returned.Mark)).Val() {
		t.Error("the count of an acknowledged frame is left in the group's hash")
	}
}

func TestGapsOutlastDroppedFramesInBoundedMemory(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, next := withSlowStage(t, c)

	for n := 0; n < 40; n += 4 {
		acknowledge(t, c, stage, takeNewest(t, c, stage, n, n+1))
		forward(t, c, stage, takeNewest(t, c, stage, n+2, n+3)...)
	}
	if n := rdb.LLen(t.Context(), gapsKey).Val(); n > 3 {
		t.Errorf("got %d gaps for two frames, want at most 3", n)
	}

	wantGap(t, wantNext(t, c, next, 35, 8), 18, false)
	wantGap(t, wantNext(t, c, next, 39, 0), 2, false)
}

func TestGapReachesAPushedFrame(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, next := withSlowStage(t, c)
	next.Session = "S1"
	_, err := c.JoinGroup(t.Context(), groupstore.Join{Consumer: next, KeepLast: 2, For: time.Hour, Info: []byte(`{"session":"S1"}`)})
	must(t, err)
	message := listen(t, rdb, next.PushChannel())
	_, err = c.Deliver(t.Context(), next, groupstore.Demand{Frames: 1, Most: 9, Credit: 7})
	must(t, err)

	forward(t, c, stage, takeNewest(t, c, stage, 1, 2, 3)...)
	_, pushed, err := groupstore.ParsePush(message())
	must(t, err)
	wantGap(t, pushed, 2, false)

	withdrawn, err := c.Deliver(t.Context(), next, groupstore.Demand{Frames: 1, Most: 9, Withdraw: 7})
	must(t, err)
	wantGap(t, withdrawn.List[0], 2, false)
}

func TestGapBehindTheLastFrameIsHandedOver(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, _ := withSlowStage(t, c)
	planStage(t, c, groupstore.Report{Index: 1, Restarted: true})
	acknowledge(t, c, stage, takeNewest(t, c, stage, 1, 2, 3))

	got, _, err := c.Unsubscribe(t.Context(), "g", stageSource, stageIndex, true)
	must(t, err)
	if want := (groupstore.Report{DroppedBefore: 2, Restarted: true}); got != want {
		t.Errorf("got the report %+v, want %+v", got, want)
	}
	wantKeys(t, rdb, 0, gapsKey)
}
