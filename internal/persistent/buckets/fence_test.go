package buckets_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestFence(t *testing.T) {
	t.Parallel()
	database := buckettest.StartDatabase(t)

	for name, test := range map[string]func(*fenced){
		"RefusesPutsBeforeTheRemoval": testFenceRefusesPutsBeforeTheRemoval,
		"ExcludesConcurrentPuts":      testFenceExcludesConcurrentPuts,
		"EndsWithARefusedRemoval":     testFenceEndsWithARefusedRemoval,
		"OfACrashVoidsItsRemoval":     testFenceOfACrashVoidsItsRemoval,
		"StaysAfterALostAnswer":       testFenceStaysAfterALostAnswer,
	} {
		for _, limit := range []int64{0, 1 << 30} {
			t.Run(fmt.Sprint(name, "/", limit), func(t *testing.T) {
				t.Parallel()
				test(newFenced(t, buckettest.New(t, database, func(b *bodies.Bucket) { b.Limit = limit })))
			})
		}
	}
}

// fenced is a bucket with its row in Raft.
type fenced struct {
	*buckettest.Bucket
	t      *testing.T
	raft   *storetest.Store
	fences buckets.Fences
}

func newFenced(t *testing.T, b *buckettest.Bucket) *fenced {
	raft := storetest.New()
	spec := wire.StorageSpec{Exclusive: true, Bodies: &wire.Bodies{Node: "n1", Identity: b.Config.Identity}}
	raft.Must(t, state.CreateStorage{ID: "corpus", Spec: spec, Password: "of-the-bucket"})

	catalogs := func(_ context.Context, _ wire.FrameDBID, use func(bodies.Catalog) error) error { return use(b.Catalog) }
	return &fenced{b, t, raft, buckets.Fences{Catalogs: catalogs, Propose: raft.Propose}}
}

func (f *fenced) row() *wire.PersistentInstance {
	row, _ := f.raft.View().Persistent("corpus")
	return row
}

// remove lets propose stand for each proposal of the call.
func (f *fenced) remove(propose func(state.Command) error) error {
	fences := f.fences
	fences.Propose = func(_ context.Context, _ wire.RequestID, cmd state.Command) (state.Result, error) {
		return state.Result{}, propose(cmd)
	}

	_, err := fences.RemoveIfEmpty(f.t.Context(), f.row())
	return err
}

func (f *fenced) apply(cmd state.Command) error {
	_, err := f.raft.Propose(f.t.Context(), "", cmd)
	return err
}

// waysToPut each store an object under a key.
func (f *fenced) waysToPut() (ways []func(objects.Key) error) {
	ctx := f.t.Context()
	for _, size := range []int64{0, 1, buckettest.BodySize} {
		ways = append(ways, func(key objects.Key) error { return buckettest.PutNoise(ctx, f.Store, key, size) }, func(key objects.Key) error {
			return f.Catalog.SwapAll(ctx, []bodies.SmallSwap{{Key: key, Data: make([]byte, min(size, 2))}})
		})
	}
	return ways
}

// wantPuts takes nil for puts that must succeed.
func (f *fenced) wantPuts(want error) {
	f.t.Helper()
	for i, put := range f.waysToPut() {
		if err := put(objects.Key(fmt.Sprint("way-", i))); !errors.Is(err, want) {
			f.t.Errorf("way %d: got %v, want %v", i, err, want)
		}
	}
}

func testFenceRefusesPutsBeforeTheRemoval(f *fenced) {
	noError(f.t, f.remove(func(cmd state.Command) error {
		f.wantPuts(wire.ErrUnavailable)
		return f.apply(cmd)
	}))

	if got := f.row().Status.Phase; got != wire.PhaseRemoving {
		f.t.Errorf("got the phase %s, want removing", got)
	}
	f.wantPuts(wire.ErrUnavailable)
}

func testFenceExcludesConcurrentPuts(f *fenced) {
	ctx, ways := f.t.Context(), f.waysToPut()

	for round := range 8 * len(ways) {
		key, fence := objects.Key(fmt.Sprint(round)), bodies.Fence(1+round)
		var putErr, fenceErr error
		calls := []func(){
			func() { putErr = ways[round%len(ways)](key) },
			func() { fenceErr = f.Catalog.FenceIfEmpty(ctx, fence) },
		}
		if round/len(ways)%2 == 1 {
			slices.Reverse(calls)
		}

		var both sync.WaitGroup
		both.Go(calls[0])
		both.Go(calls[1])
		both.Wait()

		switch {
		case putErr == nil && errors.Is(fenceErr, wire.ErrConflict):
			noError(f.t, f.Delete(ctx, key, objects.Condition{}))
		case fenceErr == nil && errors.Is(putErr, wire.ErrUnavailable):
			noError(f.t, f.Catalog.LiftFence(ctx, fence))
		default:
			f.t.Fatalf("round %d: got %v for the put and %v for the fence, want exactly one success", round, putErr, fenceErr)
		}
	}
}

func testFenceEndsWithARefusedRemoval(f *fenced) {
	err := f.remove(func(cmd state.Command) error {
		noError(f.t, f.apply(state.KeepStorage{ID: "corpus"})) // stands for any change of the row
		return f.apply(cmd)
	})
	if !errors.Is(err, wire.ErrPrecondition) {
		f.t.Errorf("got %v, want a failed precondition", err)
	}

	f.wantPuts(nil)
	if err := f.remove(f.apply); !errors.Is(err, buckets.ErrNotEmpty) {
		f.t.Errorf("got %v, want that the bucket is not empty", err)
	}

	var counted int64
	noError(f.t, f.DB.QueryRow("SELECT SUM(bytes) FROM framedb_usage").Scan(&counted))
	if want := int64(buckettest.BodySize + 4); counted != want {
		f.t.Errorf("got a count of %d bytes, want %d", counted, want)
	}
}

func testFenceOfACrashVoidsItsRemoval(f *fenced) {
	var delayed []state.Command
	f.remove(func(cmd state.Command) error {
		delayed = append(delayed, cmd)
		return wire.ErrOutcomeUnknown
	})
	noError(f.t, f.Catalog.LiftFence(f.t.Context(), 1)) // that of another call
	f.wantPuts(wire.ErrUnavailable)

	noError(f.t, f.fences.LiftLeftover(f.t.Context(), "corpus"))
	f.wantPuts(nil)
	if err := f.apply(delayed[0]); !errors.Is(err, wire.ErrPrecondition) {
		f.t.Errorf("got %v for the delayed removal, want a failed precondition", err)
	}
}

func testFenceStaysAfterALostAnswer(f *fenced) {
	f.remove(func(cmd state.Command) error {
		if err := f.apply(cmd); err != nil {
			return err
		}
		return wire.ErrOutcomeUnknown
	})

	noError(f.t, f.fences.LiftLeftover(f.t.Context(), "corpus"))
	f.wantPuts(wire.ErrUnavailable)
}
