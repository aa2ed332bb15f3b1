package client_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/planetest"
)

// manySizes are n sizes from "<from>x1" on.
func manySizes(from, n int) []string {
	var sizes []string
	for i := range n {
		sizes = append(sizes, fmt.Sprintf("%dx1", from+i))
	}
	return sizes
}

// queueDrops puts the batch into the source's delete channel.
func queueDrops(t *testing.T, db *client.FrameDB, batch ...wire.Decrement) {
	t.Helper()
	if _, err := db.DecrBatchKeys(t.Context(), cam, batch); err != nil {
		t.Fatalf("DecrBatchKeys: %v", err)
	}
}

// wantCount waits until frame n has the given count; "" means deleted.
func wantCount(t *testing.T, rdb *redis.Client, n int, count string) {
	t.Helper()
	testkit.Until(t, "the count", func() error {
		if got := rdb.Get(t.Context(), frame(n).Count()).Val(); got != count {
			return fmt.Errorf("that of frame %d is %q, want %q", n, got, count)
		}
		return nil
	})
}

// deleter returns a FrameDB with a delete channel. Its source has the given metadata, and
// frames 0 to 2 with a count of 2.
func deleter(t *testing.T, metadata string) (*client.FrameDB, *planetest.Plane, *redis.Client) {
	t.Helper()
	p := planetest.Start(t)
	c := p.AddCluster(t, "c1", 1)
	p.Write(cam, "tag-a", "c1", metadata)
	db := p.Open(t)
	if err := db.RegisterFrameDeleteChannel(cam); err != nil {
		t.Fatal(err)
	}
	rdb := c.Servers[0].Client()
	for n := range 3 {
		if err := rdb.MSet(t.Context(), frame(n).Count(), 2, frame(n).Data("8x8"), "x").Err(); err != nil {
			t.Fatal(err)
		}
	}
	return db, p, rdb
}

func TestDecrementsWithManySizesAreApplied(t *testing.T) {
	t.Parallel()
	db, _, rdb := deleter(t, "")
	queueDrops(t, db, decrementOne(0, append(manySizes(1, 39), "8x8")...), decrementOne(1, "8x8"))
	queueDrops(t, db, decrementOne(0, append(manySizes(100, 39), "8x8")...), decrementOne(1, "8x8"))
	for n := range 2 {
		wantCount(t, rdb, n, "")
		want(t, "the data that are left", rdb.Exists(t.Context(), frame(n).Data("8x8")).Val(), 0)
	}
}

// Invalid default sizes drop only the decrements that need them.
func TestInvalidDefaultSizesBlockNothingElse(t *testing.T) {
	t.Parallel()
	tooMany := `{"sizes":["` + strings.Join(manySizes(1, 65), `","`) + `"]}`
	for _, metadata := range []string{`{"sizes":[""]}`, `{"sizes":["8x8","a__b"]}`, `{"sizes":"8x8"}`, tooMany} {
		db, p, rdb := deleter(t, metadata)
		queueDrops(t, db, decrementOne(0), decrementOne(1, "8x8"), decrementOne(0, "8x8"))
		queueDrops(t, db, decrementOne(1, "8x8"))
		wantCount(t, rdb, 1, "")
		wantCount(t, rdb, 0, "1")
		// Valid sizes are used even if other metadata is invalid.
		p.Write(cam, "tag-a", "c1", `{"sizes":["8x8"],"ref_count":-1}`)
		testkit.Until(t, "the sizes are used", func() error {
			queueDrops(t, db, wire.Decrement{Key: frame(2).Count(), By: 2})
			if rdb.Exists(t.Context(), frame(2).Data("8x8")).Val() == 1 {
				return errors.New("the data are there")
			}
			return nil
		})
	}
}

func TestInvalidRequiredSizesAreRefused(t *testing.T) {
	t.Parallel()
	db, _, rdb := deleter(t, "")
	db.SetRequiredSizes("")
	_, err := db.DecrBatchKeys(t.Context(), cam, []wire.Decrement{decrementOne(0, "8x8"), decrementOne(1)})
	if !errors.Is(err, wire.ErrInvalidArgument) || wire.AsError(err).Field != "decrements[1]" {
		t.Errorf("got %v", err)
	}
	queueDrops(t, db, decrementOne(2, "8x8"))
	wantCount(t, rdb, 2, "1")
	db.SetRequiredSizes("8x8")
	queueDrops(t, db, decrementOne(0), decrementOne(1))
	queueDrops(t, db, decrementOne(0), decrementOne(2))
	wantCount(t, rdb, 0, "")
	wantCount(t, rdb, 1, "1")
	wantCount(t, rdb, 2, "")
}

// The required sizes become invalid while a decrement waits for its route.
func TestInvalidatedRequiredSizesBlockNothingElse(t *testing.T) {
	t.Parallel()
	db, p, rdb := deleter(t, "")
	p.SetDown(true)
	queueDrops(t, db, decrementOne(0))
	db.SetRequiredSizes("")
	queueDrops(t, db, decrementOne(1, "8x8"))
	p.SetDown(false)
	wantCount(t, rdb, 1, "1")
	wantCount(t, rdb, 0, "2")
}

// An invalid count on a former cluster neither blocks nor repeats the other decrements.
func TestInvalidCountOnFormerClusterBlocksNothingElse(t *testing.T) {
	t.Parallel()
	db, p, old := deleter(t, "")
	next := p.AddCluster(t, "next", 1).Servers[0].Client()
	queueDrops(t, db, decrementOne(0, "8x8"))
	wantCount(t, old, 0, "1")
	old.Set(t.Context(), frame(1).Count(), "x", 0)
	p.Write(cam, "tag-a", "next", "")
	testkit.Until(t, "the move is followed", func() error {
		_, m, err := db.Cluster(t.Context(), cam)
		if m.Cluster != "next" {
			return fmt.Errorf("it goes to %q, %v", m.Cluster, err)
		}
		return nil
	})
	next.Set(t.Context(), frame(3).Count(), 5, 0)
	queueDrops(t, db, decrementOne(0, "8x8"), decrementOne(1, "8x8"), decrementOne(2, "8x8"), decrementOne(3, "8x8"))
	wantCount(t, old, 0, "")
	wantCount(t, old, 1, "x")
	wantCount(t, old, 2, "1")
	wantCount(t, next, 3, "4")
}

// A retry is recognized even if the default sizes have changed.
func TestDecrementRetryCountsOnceAfterSizeChange(t *testing.T) {
	t.Parallel()
	p := planetest.Start(t)
	p.AddCluster(t, "c1", 1)
	p.Write(cam, "tag-a", "c1", `{"sizes":["8x8"],"ref_count":9}`)
	db := p.Open(t)
	mustPut(t, db, 1, map[string][]byte{"8x8": nil})
	ctx := client.WithRequestID(t.Context(), "mine")
	drop := func(batch ...wire.Decrement) int64 {
		t.Helper()
		got, err := db.DecrBatchKeys(ctx, cam, batch)
		if err != nil {
			t.Fatal(err)
		}
		return got[0].Remaining
	}
	want(t, "the count", drop(decrementOne(1)), 8)
	p.Write(cam, "tag-a", "c1", `{"sizes":["8x8","4x4"]}`)
	testkit.Until(t, "the metadata are heard of", func() error {
		_, m, err := db.Cluster(t.Context(), cam)
		if !strings.Contains(string(m.Metadata), "4x4") {
			return fmt.Errorf("they are %s, %v", m.Metadata, err)
		}
		return nil
	})
	want(t, "the count after new metadata", drop(decrementOne(1)), 8)
	db.SetRequiredSizes("2x2")
	want(t, "the count after new required sizes", drop(decrementOne(1)), 8)
	want(t, "the count after another batch", drop(decrementOne(1), decrementOne(2)), 7)
	want(t, "the count after one with a size", drop(decrementOne(1, "8x8")), 6)
}

func TestPutFrameRefusesFramesThatCannotBeDecremented(t *testing.T) {
	t.Parallel()
	p := planetest.Start(t)
	c := p.AddCluster(t, "c1", 1)
	p.Write(cam, "tag-a", "c1", "")
	db := p.Open(t)
	tooMany := map[string][]byte{}
	for _, size := range manySizes(1, 65) {
		tooMany[size] = nil
	}
	for _, sizes := range []map[string][]byte{{"8x8": nil, "": nil}, {"a__b": nil}, {"../1": nil}, tooMany} {
		_, err := db.PutFrame(t.Context(), frame(1), sizes, frames.PutOptions{})
		if !errors.Is(err, wire.ErrInvalidArgument) || wire.AsError(err).Field != "sizes" {
			t.Errorf("%d sizes: got %v", len(sizes), err)
		}
	}
	for n, metadata := range []string{`{"sizes":["8x8",""]}`, `{"sizes":["a__b"]}`} {
		other := wire.SourceID(fmt.Sprint("other-", n))
		p.Write(other, "tag-a", "c1", metadata)
		_, err := db.PutFrame(t.Context(), wire.NewFrameKey(other, 0, 0, 1), map[string][]byte{"8x8": nil}, frames.PutOptions{})
		if !errors.Is(err, wire.ErrConflict) || wire.AsError(err).Field != "metadata" {
			t.Errorf("metadata %s: got %v", metadata, err)
		}
		_, err = db.DecrBatchKeys(t.Context(), other, []wire.Decrement{decrementOne(1)})
		if !errors.Is(err, wire.ErrConflict) || wire.AsError(err).Field != "metadata" {
			t.Errorf("a drop with metadata %s: got %v", metadata, err)
		}
	}
	want(t, "the number of keys", c.Servers[0].Client().DBSize(t.Context()).Val(), 0)
}
