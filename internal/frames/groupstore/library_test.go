package groupstore_test

import (
	"fmt"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestOlderLuaFunctionIsEmulatedUnlessItsLibraryIsLoaded(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	frame := wire.NewFrameKey("cam", 0, 0, 1)
	announceBy7 := func() string {
		t.Helper()
		if _, err := c.SourceStates(t.Context()); err != nil { // loads the newest library
			t.Fatal(err)
		}
		rdb.MSet(t.Context(), frame.Count(), 1, frame.String()+"__4x4", "data")
		return fmt.Sprint(rdb.FCall(t.Context(), "framedb_group_announce_7", nil, frame.String(), "0", "4x4", " ").Result())
	}
	if got := announceBy7(); got != "[1] <nil>" {
		t.Errorf("without the real library 7: got %s, want an announced frame", got)
	}
	rdb.FunctionFlush(t.Context())
	rdb.FunctionLoad(t.Context(), "#!lua name=framedb_groups_7\nredis.register_function('framedb_group_announce_7', function() return {7} end)")
	if got := announceBy7(); got != "[7] <nil>" {
		t.Errorf("with the real library 7: got %s, want its answer", got)
	}
}
