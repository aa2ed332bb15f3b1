package framewrite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/redisinfo"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// The tests of client/frames check the transaction under faults, through its forwarders.

func newMaster(t *testing.T) (*redismaster.Client, *redis.Client) {
	cluster := redistest.StartCluster(t, 1)
	m := redismaster.New(redismaster.Config{Password: redistest.Password}, "c1", cluster.Members("c1"))
	t.Cleanup(func() { m.Close() })
	rdb, err := m.Redis(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return m, rdb
}

func writeOf(n uint64, sizes ...string) Write {
	return Write{Key: wire.NewFrameKey("cam", 0, 0, n), Sizes: sizesNamed(sizes...), Count: 1}
}

// commandsOf returns how often the master runs each of the commands while f runs.
func commandsOf(t *testing.T, rdb *redis.Client, f func(), commands ...string) (calls []int) {
	rdb.ConfigResetStat(t.Context())
	f()
	stats := rdb.Info(t.Context(), "commandstats").Val()
	for _, command := range commands {
		n := 0
		fmt.Sscanf(redisinfo.Field(stats, "cmdstat_"+command), "calls=%d", &n)
		calls = append(calls, n)
	}
	return calls
}

func TestStoreSendsOnlyWhatAFrameNeeds(t *testing.T) {
	t.Parallel()
	m, rdb := newMaster(t)
	rgb := writeOf(4, "8x8")
	rgb.Format = "rgb24"
	many := []string{"1x1", "2x2", "3x3", "4x4", "5x5", "6x6", "7x7"}
	for _, c := range []struct {
		name  string
		write Write
		once  bool
		want  []int // SADD, WATCH, MULTI, MSET
	}{
		{"the first frame", writeOf(1, "8x8"), false, []int{1, 0, 0, 1}},
		{"the next frame", writeOf(2, "8x8"), false, []int{0, 0, 0, 1}},
		{"a new size", writeOf(3, "8x8", "9x9"), false, []int{1, 0, 0, 1}},
		{"a format", rgb, false, []int{0, 0, 1, 1}},
		{"once", writeOf(5, "8x8"), true, []int{0, 1, 1, 1}},
		{"the ninth size", writeOf(6, many...), false, []int{2, 0, 0, 1}},
		{"a source with many sizes", writeOf(7, "8x8"), false, []int{1, 0, 0, 1}},
	} {
		got := commandsOf(t, rdb, func() {
			if _, err := Store(t.Context(), m, []Write{c.write}, Options{Once: c.once}); err != nil {
				t.Fatal(err)
			}
		}, "sadd", "watch", "multi", "mset")
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: SADD, WATCH, MULTI and MSET ran %v times, want %v", c.name, got, c.want)
		}
	}
	source, frame := rdb.SCard(t.Context(), SizesPrefix+"cam").Val(), rdb.SMembers(t.Context(), FrameSizesPrefix+"cam?0?0__7").Val()
	if source != 9 || !slices.Equal(frame, []string{"8x8"}) {
		t.Errorf("the source has %d sizes, and its last frame %q", source, frame)
	}
}

func TestStoreRecordsRefusedSizesLater(t *testing.T) {
	t.Parallel()
	m, rdb := newMaster(t)
	rdb.Set(t.Context(), SizesPrefix+"cam", "no set", 0)
	for n := range uint64(2) {
		if _, err := Store(t.Context(), m, []Write{writeOf(n, "8x8")}, Options{}); err != nil {
			t.Fatal(err)
		}
		if n == 0 {
			rdb.Del(t.Context(), SizesPrefix+"cam")
		}
	}
	if !rdb.SIsMember(t.Context(), SizesPrefix+"cam", "8x8").Val() {
		t.Error("the size is not recorded")
	}
}

// During a slow script, Redis accepts WATCH and refuses the MGET after it.
func TestStoreLeavesNoWatchAfterARefusal(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1, "--busy-reply-threshold", "1")
	m := redismaster.New(redismaster.Config{Password: redistest.Password, RetryFor: -1}, "c1", cluster.Members("c1"))
	defer m.Close()
	if _, _, err := m.Master(t.Context()); err != nil {
		t.Fatal(err)
	}
	admin, ended := cluster.Servers[0].Client(), make(chan error, 1)
	go func() { ended <- admin.Eval(t.Context(), "while true do end", nil).Err() }()
	testkit.Until(t, "Redis is busy", testkit.Holds(func() bool { return redis.HasErrorPrefix(admin.Get(t.Context(), "k").Err(), "BUSY") }))
	refused, next := writeOf(1, "8x8"), writeOf(2, "8x8")
	refused.Token, next.Format = FrameToken{1}, "rgb24" // a format needs MULTI
	if _, err := Store(t.Context(), m, []Write{refused}, Options{Once: true}); !errors.Is(err, wire.ErrUnavailable) {
		t.Fatalf("got %v, want unavailable", err)
	}
	admin.ScriptKill(t.Context())
	<-ended
	admin.Set(t.Context(), refused.Token.key(), refused.Key.String(), 0) // as a retry on another connection does
	_, err := Store(t.Context(), m, []Write{next}, Options{})
	if n := admin.Exists(t.Context(), next.Key.Data("8x8")).Val(); err != nil || n != 1 {
		t.Errorf("Store returned %v, and %d data keys exist", err, n)
	}
}

func TestStoreReportsAnAbortedTransaction(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1)
	m := redismaster.New(redismaster.Config{Password: redistest.Password, PoolSize: 1}, "c1", cluster.Members("c1"))
	defer m.Close()
	if err := m.Do(t.Context(), true, func(cn *redismaster.Conn) error {
		_, err := cn.Do("WATCH", "k")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	cluster.Servers[0].Client().Set(t.Context(), "k", "changed", 0)
	w := writeOf(1, "8x8")
	w.Format = "rgb24" // a format needs MULTI
	if _, err := Store(t.Context(), m, []Write{w}, Options{}); err == nil || wire.AsError(err).Code != wire.CodeInternal {
		t.Errorf("got %v, want an internal error", err)
	}
}

func TestSizeCacheForgetsAfterItsInterval(t *testing.T) {
	var cache sizeCache
	now := time.Unix(1_700_000_000, 0)
	cache.remember("cam", map[string]bool{"8x8": true}, now)
	if unknown, _ := cache.lookUp("cam", []string{"8x8", "4x4"}, now.Add(recordInterval-1)); !slices.Equal(unknown, []string{"4x4"}) {
		t.Errorf("within the interval, %q are unknown", unknown)
	}
	if unknown, _ := cache.lookUp("cam", []string{"8x8"}, now.Add(recordInterval)); len(unknown) != 1 {
		t.Errorf("after the interval, %q are unknown", unknown)
	}
}

// Otherwise the first frames of each interval get no set of their sizes, and a decrement may miss their data.
func TestSizeCacheRemembersThatASourceHasManySizes(t *testing.T) {
	var cache sizeCache
	now, sizes := time.Unix(1_700_000_000, 0), map[string]bool{}
	for width := range FewSizes + 1 {
		sizes[fmt.Sprintf("%dx8", width+1)] = true
	}
	cache.remember("cam", sizes, now)
	if _, known := cache.lookUp("cam", []string{"8x8"}, now.Add(recordInterval)); known <= FewSizes {
		t.Errorf("in the next interval, the source has %d sizes", known)
	}
}

func TestStoreLanesKnowsFramesWithoutTokensByPosition(t *testing.T) {
	t.Parallel()
	m, rdb := newMaster(t)
	store := func(numbers ...uint64) (duplicates []bool) {
		lane := Lane{ID: "camera"}
		for _, n := range numbers {
			w := writeOf(n, "8x8")
			w.Token, w.Announce = NoToken(), true
			f := w.LaneFrame()
			f.Seq = LaneSeq{1, n}
			lane.Frames = append(lane.Frames, f)
		}
		stored, err := StoreLanes(t.Context(), m, []Lane{lane}, Options{Once: true})
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range stored[0] {
			duplicates = append(duplicates, s.Duplicate)
		}
		return duplicates
	}
	if got := append(store(1, 2), store(2, 3)...); !slices.Equal(got, []bool{false, false, true, false}) {
		t.Errorf("the duplicates are %v", got)
	}
	// The cluster's owner needs one token key to see the end of the announced frames.
	if keys := rdb.Keys(t.Context(), FrameTokenPrefix+"*").Val(); !slices.Equal(keys, []string{NoToken().key()}) {
		t.Errorf("the token keys are %q", keys)
	}
}

func TestStoreGivesAnOverwrittenFrameTheLaterFields(t *testing.T) {
	t.Parallel()
	m, rdb := newMaster(t)
	earlier, later := writeOf(1, "8x8"), writeOf(1, "8x8")
	earlier.Format, earlier.Meta, earlier.Announce, earlier.Token = "rgb24", "1", true, FrameToken{1}
	later.Format, later.Meta, later.Announce, later.Token = "bgr24", "2", true, FrameToken{2}
	if _, err := Store(t.Context(), m, []Write{earlier, later}, Options{Once: true}); err != nil {
		t.Fatal(err)
	}
	if ttl := rdb.PTTL(t.Context(), later.Key.Data("8x8")).Val(); ttl != -1 {
		t.Errorf("the data key records a format: its TTL is %v", ttl)
	}
	got, err := groupstore.ParseEntry(rdb.LIndex(t.Context(), groupstore.WaitingKey("", "cam"), -1).Val())
	if err != nil || got.Format != "bgr24" || string(got.Meta) != "2" {
		t.Errorf("the announcement is %+v, %v", got, err)
	}
}

// The data of an earlier frame would take precedence over the descriptor.
func TestStoreDeletesTheDataThatADescriptorReplaces(t *testing.T) {
	t.Parallel()
	m, rdb := newMaster(t)
	w := writeOf(1, "8x8")
	w.Announce = true
	keep := func(_ context.Context, f *LaneFrame) (Commit, error) {
		f.Pairs = []Pair{f.Pairs[0], {DescriptorKey(w.Key), []byte(`{"node":"n1","id":"A","sizes":{"8x8":3}}`)}}
		return nil, nil
	}
	for _, o := range []Options{{}, {Sharer: keep}} {
		if _, err := Store(t.Context(), m, []Write{w}, o); err != nil {
			t.Fatal(err)
		}
	}
	if rdb.Exists(t.Context(), w.Key.Data("8x8")).Val() != 0 {
		t.Error("the earlier frame's data remain")
	}
}

// After the data has expired, the descriptor would give readers the earlier frame's pixels.
func TestStoreDeletesTheDescriptorThatExpiringDataReplaces(t *testing.T) {
	t.Parallel()
	m, rdb := newMaster(t)
	w := writeOf(1, "8x8")
	w.Announce, w.TTL = true, time.Hour
	if err := rdb.Set(t.Context(), DescriptorKey(w.Key), `{"node":"n1","id":"A","sizes":{"8x8":3}}`, 0).Err(); err != nil {
		t.Fatal(err)
	}
	if _, err := Store(t.Context(), m, []Write{w}, Options{}); err != nil {
		t.Fatal(err)
	}
	if n, err := rdb.Exists(t.Context(), DescriptorKey(w.Key)).Result(); n != 0 || err != nil {
		t.Errorf("the earlier frame's descriptor remains: %v", err)
	}
}

func TestShareCommitsEveryOffer(t *testing.T) {
	full := errors.New("full")
	for _, c := range []struct {
		name     string
		refuse   string // the frame whose offer fails
		storeErr error
		want     []string
	}{
		{"stored", "", nil, []string{"a true 7", "b false 0"}},
		{"not stored", "", wire.ErrUnavailable, []string{"a false 0", "b false 0"}},
		{"canceled", "a", nil, []string{"a false 0"}},
	} {
		var got []string
		sharer := func(_ context.Context, f *LaneFrame) (commit Commit, err error) {
			if f.Frame == c.refuse {
				err = full
			}
			return func(stored bool, mark int64) { got = append(got, fmt.Sprintf("%s %v %d", f.Frame, stored, mark)) }, err
		}
		Share(t.Context(), sharer, []LaneFrame{{Frame: "a"}, {Frame: "b"}}, func(func([]Stored)) ([]Stored, error) {
			return []Stored{{Mark: 7}, {Duplicate: true}}, c.storeErr
		})
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the commits are %q, want %q", c.name, got, c.want)
		}
	}
}

// Otherwise the cluster's owner may announce the frame first, without its time, format and meta.
func TestStoreAnnouncesTheFirstFrameOfANewMasterInItsTransaction(t *testing.T) {
	t.Parallel()
	for _, once := range []bool{false, true} {
		m, rdb := newMaster(t)
		store := func(n uint64) {
			write := writeOf(n, "8x8")
			frame := write.LaneFrame()
			frame.Announce, frame.WantMark, frame.Token = true, true, FrameToken{byte(n)}

			// Only the transaction reads the mark.
			stored, err := StoreLanes(t.Context(), m, []Lane{{Frames: []LaneFrame{frame}}}, Options{Once: once})
			if err != nil || stored[0][0].Mark == 0 {
				t.Errorf("once %t: got %+v, %v, want a mark", once, stored, err)
			}
		}

		store(1)
		if calls := commandsOf(t, rdb, func() { store(2) }, "fcall"); calls[0] != 1 {
			t.Errorf("once %t: the next frame takes %d FCALLs, want 1", once, calls[0])
		}
	}
}
