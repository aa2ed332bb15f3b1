package ingest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

type swapperFunc func([]bodies.SmallSwap) error

func (f swapperFunc) SwapAll(_ context.Context, rows []bodies.SmallSwap) error { return f(rows) }

// laneOfSizes returns frames with the keys prefix0, prefix1 and so on.
func laneOfSizes(prefix string, sizes ...int) (lane frames.Lane) {
	for i, size := range sizes {
		pair := frames.Pair{Key: fmt.Sprint(prefix, i), Value: []byte(strings.Repeat(fmt.Sprint(i%10), size))}
		lane.Frames = append(lane.Frames, frames.LaneFrame{Pairs: []frames.Pair{pair}, TTL: time.Hour, Format: "gray"})
	}
	return lane
}

func TestStorageCommitsFramesTogether(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	ctx, bucket := t.Context(), buckettest.New(t, mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0"))

	var commits []int
	storage := NewBatchingStorage(bucket.Store, swapperFunc(func(rows []bodies.SmallSwap) error {
		err := bucket.Catalog.SwapAll(ctx, rows)
		if err == nil {
			commits = append(commits, len(rows))
		}
		return err
	}))

	for _, c := range []struct {
		name       string
		lane       frames.Lane
		commits    []int
		duplicates int // at the start
	}{
		{"around a large frame", laneOfSizes("a", 1, 2, transactionBytes+1, 0, 4, 5), []int{2, 3}, 0},
		{"a retry with other bytes", laneOfSizes("a", 1, 2, 3, 9, 9, 9, 9), nil, 2},
		{"many objects", laneOfSizes("b", slices.Repeat([]int{1}, 300)...), []int{256, 44}, 0},
		{"many bytes", laneOfSizes("c", slices.Repeat([]int{bodies.MaxInline}, 42)...), []int{40, 2}, 0},
		{"rows and files", laneOfSizes("d", 1<<20, 1, bodies.MaxInline+1), []int{3}, 0},
		{"a longer retry", laneOfSizes("d", 1<<20, 1, bodies.MaxInline+1, 1<<20), nil, 3},
	} {
		commits = nil
		stored, err := storage.Store(ctx, c.lane, frames.PutOptions{})
		if err != nil || !slices.Equal(commits, c.commits) {
			t.Fatalf("%s: got commits of %v and %v, want %v", c.name, commits, err, c.commits)
		}

		for i, f := range c.lane.Frames {
			data, info, err := bucket.ReadAll(ctx, objects.Key(f.Pairs[0].Key), 2*transactionBytes)
			isWhole := slices.Equal(data, f.Pairs[0].Value) && info.Expires.Sub(info.Modified) == time.Hour && info.User["format"] == "gray"
			if err != nil || !isWhole || stored[i].Duplicate != (i < c.duplicates) {
				t.Errorf("%s, frame %d: got %+v, %+v and %v, want it as it was sent", c.name, i, stored[i], info, err)
			}
		}
	}

	if _, err := storage.StoreAbsent(ctx, laneOfSizes("a", 7, 7)); !errors.Is(err, wire.ErrPrecondition) {
		t.Errorf("without overwriting: got %v, want ErrPrecondition", err)
	}
}

func TestStorageTriesNoSinglePutsInAnOutage(t *testing.T) {
	t.Parallel()
	for _, want := range []error{wire.ErrUnavailable, wire.ErrOutcomeUnknown, wire.ErrTimeout} {
		storage := NewBatchingStorage(nil, swapperFunc(func([]bodies.SmallSwap) error { return want }))
		if _, err := storage.Store(t.Context(), laneOfSizes("a", 1, 1), frames.PutOptions{}); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
