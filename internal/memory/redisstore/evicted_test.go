package redisstore_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// storeInParts returns a store whose object "o" has two parts, and a function that removes the second, as an eviction does.
func storeInParts(t *testing.T, s *redistest.Server) (store *objects.Store, losePart func()) {
	rdb := s.Client()
	store = storeAt(t, rdb, redisstore.Config{PartSize: redisstore.BlockSize})
	mustPut(t, store, "o", random(redisstore.BlockSize+1), objects.PutOptions{})

	part := "framedb:part:" + rdb.HGet(t.Context(), wire.ObjectPrefix+"o", "version").Val() + ":1"
	return store, func() { rdb.Del(t.Context(), part) }
}

func startEvicting(t *testing.T) *redistest.Server {
	return redistest.Start(t, "--maxmemory-policy", "allkeys-lru")
}

func TestObjectWithAnEvictedPartIsNotFound(t *testing.T) {
	t.Parallel()
	s := startEvicting(t)
	store, losePart := storeInParts(t, s)
	ctx := t.Context()

	begun, err := store.Get(ctx, "o", objects.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer begun.Close()
	losePart()

	errs := map[string]error{}
	_, errs["a read in progress"] = io.Copy(io.Discard, begun)
	_, errs["stat"] = store.Stat(ctx, "o")
	_, errs["get"] = store.Get(ctx, "o", objects.GetOptions{})
	_, errs["a range of the other part"] = store.Get(ctx, "o", objects.GetOptions{Range: &objects.Range{Length: 1}})
	_, errs["copy"] = objects.Copy(ctx, store, "copy", store, "o", objects.CopyOptions{})
	for call, err := range errs {
		if !errors.Is(err, wire.ErrNotFound) {
			t.Errorf("%s: got %v, want ErrNotFound", call, err)
		}
	}

	for _, list := range []func(context.Context, objects.ListOptions) (objects.Page, error){store.List, store.ListSorted} {
		if page, err := list(ctx, objects.ListOptions{}); err != nil || len(page.Objects) != 0 {
			t.Errorf("got %+v and %v, want an empty listing", page.Objects, err)
		}
	}
}

func TestObjectWithAnEvictedPartIsReplacedAndFreed(t *testing.T) {
	t.Parallel()
	s := startEvicting(t)

	for name, change := range map[string]func(*objects.Store) error{
		"a put if absent": func(store *objects.Store) error {
			_, err := store.Put(t.Context(), "o", bytes.NewReader(nil), objects.PutOptions{Condition: objects.Condition{IfAbsent: true}})
			return err
		},
		"a delete": func(store *objects.Store) error {
			if err := store.Delete(t.Context(), "o", objects.Condition{}); !errors.Is(err, wire.ErrNotFound) {
				t.Errorf("a delete: got %v, want ErrNotFound", err)
			}
			return nil
		},
		"a sweep": func(store *objects.Store) error {
			_, err := store.Sweep(t.Context(), objects.SweepAges{})
			return err
		},
	} {
		store, losePart := storeInParts(t, s)
		remaining := firstPart(t, s)
		losePart()

		if err := change(store); err != nil {
			t.Errorf("%s: got %v, want success", name, err)
		}
		if ttl := s.Client().TTL(t.Context(), remaining).Val(); ttl == -1 {
			t.Errorf("%s: got a part that stays, want that it expires", name)
		}
	}
}

func TestMissingPartIsDamageWithoutEviction(t *testing.T) {
	t.Parallel()
	store, losePart := storeInParts(t, redistest.Start(t))
	losePart()

	if _, err := store.Sweep(t.Context(), objects.SweepAges{}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := store.ReadAll(t.Context(), "o", objects.MaxSize); !errors.Is(err, wire.ErrCorrupt) {
		t.Errorf("got %v, want ErrCorrupt", err)
	}
}
