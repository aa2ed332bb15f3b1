package client_test

import (
	"errors"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/planetest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func frameWithID(n int, count int64) ingest.Frame {
	return ingest.Frame{Key: frame(n), Count: &count, Sizes: []ingest.Size{{Name: "8x8", Data: []byte("large")}, {Name: "4x4", Data: []byte("small")}}}
}

func TestProducerRetryStoresOnce(t *testing.T) {
	t.Parallel()
	p := planetest.Start(t)
	near, far := p.AddCluster(t, "near", 1), p.AddCluster(t, "far", 1)
	p.Write(cam, "tag-a", "far", `{"sizes":["8x8"],"ref_count":5}`)
	p.Write(cam, "tag-b", "near", "")
	db := p.Open(t, "tag-b")
	plain := frameWithID(2, 0)
	plain.Count = nil
	bad := frameWithID(3, -1)
	named := frameWithID(4, 1)
	named.ID = "mine"
	unnamed := named
	unnamed.Key = wire.FrameKey{}
	batch := []ingest.Frame{frameWithID(1, 3), plain, bad, named, unnamed}
	store := func() []ingest.Result {
		t.Helper()
		results, err := db.StoreOnce(t.Context(), cam, batch, frames.PutOptions{})
		want(t, "the error", err, nil)
		return results
	}
	for i, r := range store() {
		if isBad := i == 2 || i == 4; (r.Error != nil) != isBad || r.Duplicate || (r.Level.Promise == ingest.Master) == isBad {
			t.Errorf("frame %d: %+v", i, r)
		}
	}
	farRedis := far.Servers[0].Client()
	want(t, "a count of its own", farRedis.Get(t.Context(), frame(1).Count()).Val(), "3")
	want(t, "that of the metadata", farRedis.Get(t.Context(), frame(2).Count()).Val(), "5")
	want(t, "that of no metadata", near.Servers[0].Client().Get(t.Context(), frame(2).Count()).Val(), "1")
	want(t, "the data", read(t, db, frame(1).Data("8x8"), frame(1).Data("4x4")), []string{"large", "small"})
	want(t, "a size that is not wanted", farRedis.Exists(t.Context(), frame(1).Data("4x4")).Val(), 0)

	if _, err := db.DecrBatchKeys(t.Context(), cam, []wire.Decrement{{Key: frame(1).Count(), By: 3, Sizes: []string{"8x8", "4x4"}}}); err != nil {
		t.Fatal(err)
	}
	batch[3].Key = frame(5) // the ID says that it is the same
	for i, r := range store() {
		if isBad := i == 2 || i == 4; r.Duplicate == isBad {
			t.Errorf("frame %d again: %+v", i, r)
		}
	}
	want(t, "the name of the first try", store()[3].Frame, frame(4).String())
	want(t, "what was counted down", read(t, db, frame(1).Data("8x8"), frame(5).Data("8x8")), []string{"-", "-"})
	if _, err := db.StoreOnce(t.Context(), "other", nil, frames.PutOptions{}); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("an unmapped source: %v", err)
	}
}

func TestStoreOnceKeepsOrRefusesTheFieldsOfItsOptions(t *testing.T) {
	t.Parallel()
	p := planetest.Start(t)
	p.AddCluster(t, "near", 1)
	p.Write(cam, "tag-a", "near", "")
	db := p.Open(t, "tag-a")
	batch := []ingest.Frame{frameWithID(1, 1), frameWithID(2, 1), frameWithID(3, 1), frameWithID(4, 1)}
	batch[1].Format, batch[2].TTL, batch[3].Meta = "gray", time.Hour, "{}"
	results, err := db.StoreOnce(t.Context(), cam, batch, frames.PutOptions{Format: "rgb24"})
	want(t, "the error", err, nil)
	cluster, _, err := db.Cluster(t.Context(), cam)
	want(t, "the error", err, nil)
	var got []string
	for i, r := range results {
		stored, format, err := cluster.GetWithFormat(t.Context(), batch[i].Key.Data("8x8"))
		want(t, "the error", err, nil)
		if r.Error != nil && stored.Frames[0].Missing {
			format = "refused: " + r.Error.Field
		}
		got = append(got, format)
	}
	want(t, "the formats", got, []string{"rgb24", "gray", "refused: format", "refused: meta"})
}

func TestStoreOnceReportsFailedTag(t *testing.T) {
	t.Parallel()
	p := planetest.Start(t)
	p.AddCluster(t, "good", 1)
	pair := redistest.StartCluster(t, 2)
	p.SetMembers("pair", pair.Members("pair"))
	p.Write(cam, "tag-a", "good", "")
	p.Write(cam, "tag-b", "pair", "")
	db := p.Open(t)
	opts := frames.PutOptions{Replicas: 1, ReplicaTimeout: 50 * time.Millisecond}
	_, err := db.StoreOnce(t.Context(), cam, []ingest.Frame{frameWithID(1, 1)}, opts)
	if e := wire.AsError(err); e == nil || e.Field != "replicas" {
		t.Errorf("a cluster without replicas: %v", err)
	}
	p.Write(cam, "tag-a", "pair", "")
	testkit.Until(t, "the frame is on both", func() error {
		results, err := db.StoreOnce(t.Context(), cam, []ingest.Frame{frameWithID(1, 1)}, opts)
		if err == nil && results[0].Level != (ingest.Level{Promise: ingest.Replicated, Replicas: 1}) {
			t.Errorf("%+v", results)
		}
		return err
	})
}
