package intake

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestSmallClusterIsNearlyEmptyUntilItHasData(t *testing.T) {
	t.Parallel()
	const maxMemory = 8 << 20
	servers := redistest.StartCluster(t, 1)
	cluster := frames.New(frames.Config{Password: redistest.Password, RetryFor: testkit.PollTimeout}, "c1", servers.Members("c1"))
	defer cluster.Close()

	to := &clusterDestination{cluster: cluster}

	// For up to a second, Redis counts the buffers of new connections and large requests as data.
	// So all commands are short, and share one connection.
	rdb := servers.Servers[0].Client()
	run := func(args ...any) {
		if err := rdb.Do(t.Context(), args...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	run("CONFIG", "SET", "maxmemory", maxMemory)

	// Each of these commands gets a histogram.
	for command := range strings.FieldsSeq(`exists type ttl pttl strlen llen scard zcard hlen xlen hkeys hvals hgetall
		smembers sunion sinter sdiff bitcount pfcount persist touch del unlink keys echo`) {
		run(command, "absent")
	}
	if !to.IsNearlyEmpty(t.Context(), maxMemory) {
		t.Error("without keys: got false, want true")
	}
	if to.IsNearlyEmpty(t.Context(), 2*maxMemory) {
		t.Error("with another limit: got true, want false")
	}

	run("SETRANGE", "frame", maxMemory/8, "x")
	if to.IsNearlyEmpty(t.Context(), maxMemory) {
		t.Error("with a frame: got true, want false")
	}
}
