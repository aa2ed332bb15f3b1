package frames

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestStatusNamesTheDeadLetterList(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t)
	a.Framedb("cluster create c --node-tag node-1 --replicas 1", 0)
	a.Framedb("source map cam --node-tag node-1", 0)
	a.Framedb("ingestion set cam --queue-cluster c --queue-key q", 0)

	rdb := redis.NewClient(&redis.Options{Network: "unix", Addr: a.RedisSocket("node-1"), Password: a.Password()})
	defer rdb.Close()
	push := func(n int) {
		elements := make([]any, n)
		for i := range elements {
			elements[i] = "no image"
		}
		if err := rdb.LPush(t.Context(), "q", elements...).Err(); err != nil {
			t.Fatal(err)
		}
	}

	push(1)
	a.AwaitStatus(0, `"q:bad" has 1 element`)

	push(1499)
	a.AwaitStatus(6, `"q:bad" has 1000 elements`, "has deleted 500 more")

	a.Framedb("ingestion delete cam", 0)
	a.AwaitStatus(0)
}

func TestCommandsRefuseSmallSizesWithoutAUnit(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t, "FRAMEDB_MARIADBD=/nonexistent/mariadbd")
	a.Framedb("bucket create b --size 500", 2, "500 has no unit")
	a.Framedb("bucket create b --size 500B", 0)
	a.Framedb("export", 0, `size: "500B"`)
	a.Framedb("ingestion set cam --target b --batch-bytes 4", 2, "4 has no unit")

	file := filepath.Join(t.TempDir(), "framedb.yaml")
	if err := os.WriteFile(file, []byte("buckets:\n- {name: other, size: 500}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	a.Framedb("apply --dry-run -f "+file, 2, "line 2: buckets.size: 500 has no unit")
}
