package ingest

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// object is what is stored under a key.
func object(s *objects.Store, key string) (string, error) {
	r, err := s.Get(context.Background(), objects.Key(key), objects.GetOptions{})
	if err != nil {
		return "", err
	}
	defer r.Close()
	data, err := io.ReadAll(r)
	return string(data), err
}

func startStore(t *testing.T) (*mysqltest.Server, *objects.Store) {
	t.Helper()
	db := mysqltest.Start(t)
	c, err := sqlstore.Connector(db.SocketDSN())
	if err != nil {
		t.Fatal(err)
	}
	backend, err := sqlstore.Open(t.Context(), sqlstore.Config{Connector: c})
	if err != nil {
		t.Fatal(err)
	}
	store := objects.New(backend)
	t.Cleanup(func() { store.Close() })
	return db, store
}

func TestFramesGoToStorage(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	db, store := startStore(t)
	fx := newFixture(t, nil)
	archive := Target{Name: OfFrameDB("archive"), Storage: true, Destination: NewStorage(store)}
	fx.routes.set(source, Settings{Target: "archive"}, archive)
	has := func(f ingest.Frame) error {
		for _, s := range f.Sizes {
			if got, err := object(store, f.Key.Data(s.Name)); err != nil || got != string(s.Data) {
				return fmt.Errorf("%s: %.50q, %v", f.Key.Data(s.Name), got, err)
			}
		}
		return nil
	}
	for range 2 { // the second time it is there already
		if r := fx.take(durable, frame(source, 1))[0]; r.Level != durable {
			t.Errorf("%+v", r)
		}
		if err := has(frame(source, 1)); err != nil {
			t.Error(err)
		}
	}
	timed := frameWithMeta(7)
	timed.Meta = ""
	fx.take(durable, timed)
	if info, err := store.Stat(t.Context(), objects.Key(timed.Key.Data("1x1"))); err != nil || info.User["time"] != "2023-11-14T22:13:20.123Z" || info.User["format"] != "gray" {
		t.Errorf("%+v, %v", info, err)
	}
	other := frame(source, 1)
	other.Sizes[0].Data = []byte("other")
	if r := fx.take(durable, other)[0]; r.Duplicate {
		t.Errorf("other bytes: %+v", r)
	}
	if err := has(other); err != nil {
		t.Error(err)
	}
	long := ingest.Frame{Key: wire.NewFrameKey(source, 1<<60, 1<<60, 1<<60), Sizes: []ingest.Size{{Name: strings.Repeat("9", 60), Data: []byte("x")}}}
	long.Key.Prefix = string(source) + "?" + strings.Repeat("9", 120) + "?" + strings.Repeat("9", 60)
	if r, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{long}, Options{}); err != nil || r[0].Error == nil || r[0].Error.Field != "frame" {
		t.Errorf("a key that is too long for an object: %+v, %v", r, err)
	}
	db.Settle()
	db.Kill()
	for n := 2; n < 6; n++ {
		if r := fx.take(master, frame(source, n))[0]; r.Level != durable {
			t.Errorf("%+v", r)
		}
	}
	db.Restart()
	fx.idle()
	for n := 2; n < 6; n++ {
		if err := has(frame(source, n)); err != nil {
			t.Error(err)
		}
	}
	fx.nothingDropped()
}

func TestStorageRecognizesARetryAfterARestart(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	_, store := startStore(t)
	fx := newFixture(t, nil)
	fx.routes.set(source, Settings{}, Target{Name: OfFrameDB("archive"), Storage: true, Destination: NewStorage(store)})
	withKey := frame(source, 1)
	withID := ingest.Frame{ID: "image-2", Sizes: withKey.Sizes}

	first := fx.take(durable, withKey, withID)
	fx.stop()
	fx.start()
	second := fx.take(durable, withKey, withID)

	if !second[0].Duplicate || second[0].Frame != first[0].Frame {
		t.Errorf("with a key: got %+v, want a duplicate of %s", second[0], first[0].Frame)
	}
	if !second[1].Duplicate || second[1].Frame != first[1].Frame {
		t.Errorf("with an ID: got %+v, want a duplicate of %s", second[1], first[1].Frame)
	}
	if page, err := store.List(t.Context(), objects.ListOptions{}); err != nil || len(page.Objects) != 2*len(withKey.Sizes) {
		t.Errorf("got %+v and %v, want the objects of two frames", page.Objects, err)
	}
}
