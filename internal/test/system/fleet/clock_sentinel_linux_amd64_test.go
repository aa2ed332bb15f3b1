package fleet

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/clocktest"
)

func TestFailoverWorksAfterTheClockIsSetBack(t *testing.T) {
	t.Parallel()
	clock := clocktest.New(t)
	a := agenttest.Start(t, clock.Env...)
	a.Framedb("cluster create c --node-tag node-1 --replicas 3", 0)
	file := agenttest.File(t, "text")
	a.Framedb("object put c/before "+file, 0)

	clock.Set(-time.Hour)
	master := redis.NewClient(&redis.Options{Network: "unix", Addr: a.RedisSocket("c-redis-node-0"), Password: a.Password(), MaxRetries: -1})
	defer master.Close()
	agenttest.Must(t, master.Shutdown(t.Context()).Err())

	a.AwaitOutput("object put c/after "+file, 0)
	a.AwaitOutput("object ls c/", 0, "before", "after")
}
