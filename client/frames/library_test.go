package frames_test

import (
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

func TestReplacedLibraryIsRepaired(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	count := wire.NewFrameKey("cam", 0, 0, 1).Count()
	decrement := func(token wire.RequestID) {
		t.Helper()
		if _, err := c.Decrement(t.Context(), token, []wire.Decrement{{Key: count, By: 1}}); err != nil {
			t.Fatal(err)
		}
	}
	loaded := func() redis.Library {
		t.Helper()
		list, err := rdb.FunctionList(t.Context(), redis.FunctionListQuery{WithCode: true}).Result()
		if err != nil || len(list) != 1 {
			t.Fatalf("%d libraries, %v", len(list), err)
		}
		return list[0]
	}
	rdb.Set(t.Context(), count, 9, 0)
	decrement("first")
	ours := loaded()
	replace := func(code string) {
		t.Helper()
		if err := rdb.FunctionLoadReplace(t.Context(), code).Err(); err != nil {
			t.Fatal(err)
		}
	}

	// A call notices that its function is missing.
	replace("#!lua name=" + ours.Name + "\nredis.register_function('other', function() return 1 end)")
	decrement("second")
	if got := rdb.Get(t.Context(), count).Val(); got != "7" {
		t.Errorf("the count is %s, want 7", got)
	}

	// Only a sweep notices functions that run without an error.
	replace(strings.ReplaceAll(ours.Code, "UNLINK", "EXISTS"))
	sweeper, _ := newSweeper(c, frames.SweepConfig{})
	mustSweep(t, sweeper, nil)
	if loaded().Code != ours.Code {
		t.Error("the sweep has not restored the library")
	}
}
