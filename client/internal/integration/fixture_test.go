package integration

import (
	"fmt"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

const cam = wire.SourceID("cam-1")

func frame(n int) wire.FrameKey { return wire.NewFrameKey(cam, 1, 1, uint64(n)) }

func decrementOne(n int, sizes ...string) wire.Decrement {
	return wire.Decrement{Key: frame(n).Count(), By: 1, Sizes: sizes}
}

func mustPut(t *testing.T, db *client.FrameDB, n int, sizes map[string][]byte) []wire.Mapping {
	t.Helper()
	done, err := db.PutFrame(t.Context(), frame(n), sizes, frames.PutOptions{})
	if err != nil {
		t.Fatalf("PutFrame: %v", err)
	}
	return done
}

func want[T any](t *testing.T, desc string, got, want T) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%s is %v, want %v", desc, got, want)
	}
}
