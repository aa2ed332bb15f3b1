package frames_test

import (
	"errors"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/tiertest"
)

// join makes a consumer of a group of the source.
func join(t testing.TB, c *frames.Cluster, group, id string, keep int) frames.Consumer {
	t.Helper()
	m := frames.Consumer{Group: wire.GroupName(group), ID: id}
	if _, err := c.JoinGroup(t.Context(), frames.Join{Consumer: m, KeepLast: keep, For: time.Hour, Sources: []wire.SourceID{source}}); err != nil {
		t.Fatalf("JoinGroup: %v", err)
	}
	assign(t, c, m.Group, id)
	return m
}

// assign makes a consumer the owner of the source.
func assign(t testing.TB, c *frames.Cluster, group wire.GroupName, id string) {
	t.Helper()
	state, err := c.GroupState(t.Context(), group)
	if err != nil {
		t.Fatal(err)
	}
	if ok, err := c.AssignSources(t.Context(), group, state.Generation, map[wire.SourceID]string{source: id}); err != nil || !ok {
		t.Fatalf("AssignSources: %v, %v", ok, err)
	}
}

func take(t testing.TB, c *frames.Cluster, m frames.Consumer, n int) []frames.Delivery {
	t.Helper()
	got, err := c.TakeFrames(t.Context(), m, n, 64)
	if err != nil {
		t.Fatalf("TakeFrames: %v", err)
	}
	return got
}

func TestFrameIsStoredAndAnnouncedAtomically(t *testing.T) {
	tiertest.Slow(t)
	t.Parallel()
	rdb, c := single(t)
	m := join(t, c, "g", "A", 100)
	if err := rdb.FunctionFlush(t.Context()).Err(); err != nil { // as after an empty start
		t.Fatal(err)
	}
	taken := time.UnixMilli(1_700_000_000_123)
	for n := range 2 {
		pairs := []frames.Pair{{Key: key(n).Count(), Value: []byte("1")}, {Key: key(n).Data("8x8"), Value: []byte("data")}}
		a := frames.Announcement{Frame: key(n), Sizes: []string{"8x8"}, Time: taken, Format: "bgr24", Meta: []byte(`{"boxes": [1, 2]}`)}
		if err := c.PutAnnounced(t.Context(), pairs, frames.PutOptions{}, a); err != nil {
			t.Fatal(err)
		}
	}
	got := take(t, c, m, 5)
	if len(got) != 2 || !got[1].Time.Equal(taken) || got[1].Format != "bgr24" || string(got[1].Meta) != `{"boxes": [1, 2]}` {
		t.Errorf("got %+v", got)
	}
	for field, a := range map[string]frames.Announcement{
		"meta": {Meta: []byte(`{`)}, "format": {Format: "a b"},
	} {
		if err := c.PutAnnounced(t.Context(), nil, frames.PutOptions{}, a); wire.AsError(err).Field != field {
			t.Errorf("a bad %s: got %v", field, err)
		}
	}
	rdb.ConfigSet(t.Context(), "maxmemory", "1")
	err := c.PutAnnounced(t.Context(), []frames.Pair{{Key: key(7).Count(), Value: []byte("1")}}, frames.PutOptions{}, frames.Announcement{Frame: key(7)})
	if !errors.Is(err, wire.ErrOverloaded) {
		t.Errorf("a full Redis: got %v", err)
	}
}

// The tests of internal/frames/groupstore check the groups. This one keeps a program working that uses them
// through the deprecated methods.
func TestDeprecatedGroupMethodsDeliverAFrame(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := join(t, c, "g", "A", 100)
	pairs := []frames.Pair{{Key: key(1).Count(), Value: []byte("1")}, {Key: key(1).Data("8x8"), Value: []byte("data")}}
	if err := c.PutFrame(t.Context(), key(1), pairs, frames.PutOptions{}, true); err != nil {
		t.Fatal(err)
	}

	take(t, c, m, 1)
	if n, err := c.ReturnOthers(t.Context(), m, nil); n != 1 || err != nil {
		t.Fatalf("ReturnOthers: got %d, %v, want 1", n, err)
	}

	got, err := c.Deliver(t.Context(), m, frames.Demand{Frames: 1, Most: 1})
	if err != nil || len(got.List) != 1 || got.List[0].Failures != 1 {
		t.Fatalf("Deliver: got %+v, %v, want the frame after one failure", got, err)
	}
	if n, err := c.EndFrames(t.Context(), m, frames.Acknowledged, []frames.Mark{got.List[0].Mark}); n != 1 || err != nil {
		t.Errorf("EndFrames: got %d, %v, want 1", n, err)
	}

	if err := c.ForgetSource(t.Context(), source); err != nil {
		t.Fatal(err)
	}
	wantKeys(t, rdb, 0, key(1).Count(), key(1).Data("8x8"))
}

// The call that loads the library precedes the write, so its lost reply leaves no doubt about the frame.
func TestAnnouncedFrameIsStoredAfterALostReplyBeforeItsWrite(t *testing.T) {
	t.Parallel()
	_, proxy, members := proxied(t)
	c := open(t, frames.Config{}, members)
	m := join(t, c, "g", "A", 100)
	proxy.LoseReplies("FCALL", 1)

	pairs := []frames.Pair{{Key: key(1).Count(), Value: []byte("1")}, {Key: key(1).Data("8x8"), Value: []byte("data")}}
	err := c.PutAnnounced(t.Context(), pairs, frames.PutOptions{}, frames.Announcement{Frame: key(1), Sizes: []string{"8x8"}})
	if got := take(t, c, m, 5); err != nil || len(got) != 1 || proxy.Lost() != 1 {
		t.Errorf("got %+v, %v after %d lost replies, want one frame after one", got, err, proxy.Lost())
	}
}
