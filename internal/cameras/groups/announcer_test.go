package groups

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

// newLane returns frames as ingestion passes them to StoreOnce.
func newLane(source wire.SourceID, announce bool, ttl time.Duration, numbers ...int) frames.Lane {
	l := frames.Lane{ID: string(source)}
	for _, n := range numbers {
		f := frame(source, n)
		one := frames.LaneFrame{
			Seq: frames.LaneSeq{N: uint64(n)}, Frame: f.String(), TTL: ttl, Announce: announce,
			Pairs: []frames.Pair{{Key: f.Count(), Value: []byte("1")}, {Key: f.Data("8x8"), Value: []byte("data " + f.String())}},
		}
		copy(one.Token[:], fmt.Sprint(n, source))
		l.Frames = append(l.Frames, one)
	}
	return l
}

func (fx *fixture) storeOnce(lanes ...frames.Lane) {
	fx.t.Helper()
	_, err := framewrite.StoreLanes(fx.t.Context(), (*redismaster.Client)(fx.cluster), lanes, framewrite.Options{Once: true})
	fx.must(err)
}

// calls returns how often the master has run a command, also from Lua.
func (fx *fixture) calls(command string) int {
	fx.t.Helper()
	stats, err := fx.rdb.Info(fx.t.Context(), "commandstats").Result()
	fx.must(err)
	match := regexp.MustCompile(`cmdstat_` + command + `:calls=(\d+)`).FindStringSubmatch(stats)
	if match == nil {
		return 0
	}
	n, _ := strconv.Atoi(match[1])
	return n
}

func TestStoreOnceAnnouncesWithoutKeeper(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, KeepLast: 100})
	defer c.Close(false)
	fx.storeOnce(newLane("cam-1", true, 0, 1, 2))
	fx.storeOnce(newLane("cam-1", true, time.Hour, 2, 3)) // the first is a duplicate
	fx.must(fx.rdb.FunctionFlush(t.Context()).Err())
	fx.storeOnce(newLane("cam-1", true, 0, 4, 5))
	fx.storeOnce(newLane("cam-1", true, 0, 6))
	fx.want(c, span(1, 6)...)
	fx.awaitKeys("ref__*", 1) // the history holds the last frame
}

// A count from before the source had groups keeps all its references.
func TestStoreOnceKeepsCountsThatPredateGroups(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, KeepLast: 100})
	defer c.Close(false)
	l := newLane("cam-1", true, 0, 1, 2, 3)
	l.Frames[0].LeastCount = 2
	fx.storeOnce(l)
	fx.want(c, 1, 2, 3)
	fx.awaitKeys("ref__*", 2)
	if count := fx.rdb.Get(t.Context(), frame("cam-1", 1).Count()).Val(); count != "1" {
		t.Errorf("the count of the older frame is %q, want 1", count)
	}
}
