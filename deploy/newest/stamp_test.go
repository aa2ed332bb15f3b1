package newest

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/appendonly"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestStampIsReadFromRedisAndFromItsFiles(t *testing.T) {
	ctx, rdb := t.Context(), redistest.Start(t, "--appendonly", "yes", "--appendfsync", "always").Client()
	dir := rdb.ConfigGet(ctx, "dir").Val()["dir"]
	var want deploy.Copy

	check := func(when string) {
		t.Helper()
		if got, err := Read(ctx, rdb); err != nil || got != want.Stamp {
			t.Errorf("%s: got %v, %v from Redis, want %v", when, got, err, want.Stamp)
		}
		content, err := appendonly.Scan(dir, Library)
		if got := (deploy.Copy{HasKeys: content.HasKeys, Stamp: StampIn(content.Code)}); err != nil || got != want {
			t.Errorf("%s: got %v, %v from the files, want %v", when, got, err, want)
		}
	}
	do := func(command ...any) {
		t.Helper()
		if err := rdb.Do(ctx, command...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	changes := func() string {
		return rdb.InfoMap(ctx, "persistence").Item("Persistence", "rdb_changes_since_last_save")
	}
	check("at first")

	for _, setting := range [][2]string{{"rdbcompression", "yes"}, {"rdbcompression", "no"}, {"aof-use-rdb-preamble", "no"}} {
		want.Stamp = deploy.Stamp{Created: created, Number: want.Stamp.Number + 111111111111}
		if err := Write(ctx, rdb, want.Stamp); err != nil {
			t.Fatal(err)
		}
		check("after a stamp")
		if got := changes(); !want.HasKeys && got != "1" {
			t.Errorf("got %s changes, want the stamp as one", got)
		}

		do("CONFIG", "SET", setting[0], setting[1])
		do("BGREWRITEAOF")
		testkit.Until(t, "the rewrite", testkit.Holds(func() bool {
			return strings.Contains(rdb.Info(ctx, "persistence").Val(), "aof_rewrite_in_progress:0")
		}))
		check("after a rewrite with " + setting[0] + " " + setting[1])

		want.HasKeys = true
		do("SET", "large", strings.Repeat("x", 100_000))
		do("SET", "imitation", codeBefore+"7:999999999999"+codeAfter)
		check("after values")
	}

	do("CONFIG", "SET", "replica-serve-stale-data", "no", "maxmemory", 1)
	do("REPLICAOF", "127.0.0.1", redistest.Silent(t).Port)
	check("full and held")
}
