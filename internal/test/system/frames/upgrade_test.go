package frames

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// upgradeFixture is an agent of a release, whose cluster "c" has the source "cam".
type upgradeFixture struct {
	*agenttest.Agent
	release string
	rdb     *redis.Client
}

func newUpgradeFixture(t *testing.T, format int) upgradeFixture {
	_, release := agenttest.ReleaseOf(t, format)
	t.Parallel()
	a := agenttest.New(t)
	a.Binary = release
	a.StartReady()
	a.Framedb("cluster create c --node-tag node-1 --replicas 1 --max-memory 8MiB", 0)
	a.Framedb("source map cam --node-tag node-1", 0)

	rdb := redis.NewClient(&redis.Options{Network: "unix", Addr: a.RedisSocket("node-1"), Password: a.Password(), Protocol: 2})
	t.Cleanup(func() { rdb.Close() })
	return upgradeFixture{a, release, rdb}
}

func (fx upgradeFixture) startUpgraded() {
	fx.Binary = agenttest.Binary()
	fx.StartReady()
}

func (fx upgradeFixture) do(command ...any) {
	fx.T.Helper()
	agenttest.Must(fx.T, fx.rdb.Do(fx.T.Context(), command...).Err())
}

func (fx upgradeFixture) await(want string, command ...any) {
	fx.T.Helper()
	testkit.Eventually(fx.T, func() error {
		if got, err := fx.rdb.Do(fx.T.Context(), command...).Result(); fmt.Sprint(got) != want {
			return fmt.Errorf("%v: got %v, %v, want %s", command, got, err, want)
		}
		return nil
	})
}

func (fx upgradeFixture) runRelease(line string) {
	fx.T.Helper()
	_, err := agenttest.Output(fx.Command(fx.T.Context(), fx.release, strings.Fields(line)...))
	agenttest.Must(fx.T, err)
}

// A full Redis refuses to load a newer Lua library.
func TestUpgradeOfAFullClusterKeepsTokensAndLeases(t *testing.T) {
	fx := newUpgradeFixture(t, agenttest.LatestFormat)
	const count, data = "ref__cam?0?0__1", "cam?0?0__1__8x8"
	const batch = `{"token": "once", "decrements": [{"key": "` + count + `", "by": 1}]}`

	fx.do("MSET", data, "bytes", count, 4)
	fx.runRelease("lease take viewer cam " + count + " --ttl 1h")
	fx.do("LPUSH", "framedb:decr", batch)
	fx.await("3", "GET", count)

	fx.MustStop()
	fx.do("LPUSH", "framedb:decr", batch, "no batch")
	fx.do("SETRANGE", "filler", 16<<20, "x")
	fx.startUpgraded()

	fx.await("0", "LLEN", "framedb:decr")
	fx.await("1", "LLEN", "framedb:poison")
	fx.await("3", "GET", count)

	fx.AwaitOutput("lease release viewer --source cam", 0, "to 1 frame")
	fx.runRelease("frame decr cam " + count)
	fx.Framedb("frame decr cam "+count+" --sizes 8x8", 0)
	fx.await("0", "EXISTS", count, data)
}

func TestUpgradeResumesAStreamAndReportsItsDeadLetters(t *testing.T) {
	fx := newUpgradeFixture(t, 12)
	addImages := func(from, to int) {
		for n := from; n < to; n++ {
			fx.do("XADD", "q", "*", "frame", uniqueJPEG(n))
		}
	}

	// The release deletes entries that the other group has not read.
	fx.do("XGROUP", "CREATE", "q", "other", "0", "MKSTREAM")
	fx.Framedb("ingestion set cam --queue-cluster c --queue-key q --queue-kind stream", 0)
	addImages(0, 3)
	fx.do("XADD", "q", "*", "frame", "no image")
	fx.await("0", "XLEN", "q")

	fx.MustStop()
	fx.startUpgraded()
	addImages(3, 8)
	fx.await("5", "ZCARD", "q:ingested")
	fx.AwaitStatus(0, `"q:bad" has 1 element`)
	if got := fx.rdb.Keys(t.Context(), "ref__cam*").Val(); len(got) != 8 {
		t.Errorf("got the frames %q, want 8", got)
	}

	args := &redis.XReadGroupArgs{Group: "other", Consumer: "me", Streams: []string{"q", ">"}, Block: -1, NoAck: true}
	if got := fx.rdb.XReadGroup(t.Context(), args).Val(); len(got) != 1 || len(got[0].Messages) != 5 {
		t.Fatalf("got %v for the other group, want 5 entries", got)
	}
	fx.await("0", "XLEN", "q")
}
