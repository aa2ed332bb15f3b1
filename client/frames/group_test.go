package frames_test

import (
	"errors"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/test/testkit"
)

func master(c *frames.Cluster) *redismaster.Client { return (*redismaster.Client)(c) }

// join makes a consumer of a group of the source.
func join(t testing.TB, c *frames.Cluster, group, id string, keep int) groupstore.Consumer {
	t.Helper()
	m := groupstore.Consumer{Group: wire.GroupName(group), ID: id}
	if _, err := groupstore.On(master(c)).JoinGroup(t.Context(), groupstore.Join{Consumer: m, KeepLast: keep, For: time.Hour, Sources: []wire.SourceID{source}}); err != nil {
		t.Fatalf("JoinGroup: %v", err)
	}
	assign(t, c, m.Group, id)
	return m
}

// assign makes a consumer the owner of the source.
func assign(t testing.TB, c *frames.Cluster, group wire.GroupName, id string) {
	t.Helper()
	state, err := groupstore.On(master(c)).GroupState(t.Context(), group)
	if err != nil {
		t.Fatal(err)
	}
	if ok, err := groupstore.On(master(c)).AssignSources(t.Context(), group, state.Generation, map[wire.SourceID]string{source: id}); err != nil || !ok {
		t.Fatalf("AssignSources: %v, %v", ok, err)
	}
}

func take(t testing.TB, c *frames.Cluster, m groupstore.Consumer, n int) []groupstore.Delivery {
	t.Helper()
	got, err := groupstore.On(master(c)).Deliver(t.Context(), m, groupstore.Demand{Frames: n, Most: 64})
	if err != nil {
		t.Fatalf("Deliver: %v", err)
	}
	return got.List
}

func TestFrameIsStoredAndAnnouncedAtomically(t *testing.T) {
	testkit.Slow(t)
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
		if _, err := framewrite.StoreAnnounced(t.Context(), master(c), pairs, a, framewrite.Options{}); err != nil {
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
		if _, err := framewrite.StoreAnnounced(t.Context(), master(c), nil, a, framewrite.Options{}); wire.AsError(err).Field != field {
			t.Errorf("a bad %s: got %v", field, err)
		}
	}
	rdb.ConfigSet(t.Context(), "maxmemory", "1")
	_, err := framewrite.StoreAnnounced(t.Context(), master(c), []frames.Pair{{Key: key(7).Count(), Value: []byte("1")}}, frames.Announcement{Frame: key(7)}, framewrite.Options{})
	if !errors.Is(err, wire.ErrOverloaded) {
		t.Errorf("a full Redis: got %v", err)
	}
}

// The call that loads the library precedes the write, so its lost reply leaves no doubt about the frame.
func TestAnnouncedFrameIsStoredAfterALostReplyBeforeItsWrite(t *testing.T) {
	t.Parallel()
	_, proxy, members := proxied(t)
	c := open(t, frames.Config{}, members)
	m := join(t, c, "g", "A", 100)
	proxy.LoseReplies("FCALL", 1)

	pairs := []frames.Pair{{Key: key(1).Count(), Value: []byte("1")}, {Key: key(1).Data("8x8"), Value: []byte("data")}}
	_, err := framewrite.StoreAnnounced(t.Context(), master(c), pairs, frames.Announcement{Frame: key(1), Sizes: []string{"8x8"}}, framewrite.Options{})
	if got := take(t, c, m, 5); err != nil || len(got) != 1 || proxy.Lost() != 1 {
		t.Errorf("got %+v, %v after %d lost replies, want one frame after one", got, err, proxy.Lost())
	}
}
