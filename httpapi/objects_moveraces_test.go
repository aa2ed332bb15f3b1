package httpapi_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/transfer/objectstream"
)

// disturbedCatalog disturbs the move of a group at the step that a key names.
type disturbedCatalog struct {
	bodies.Catalog
	putAgain func(objects.Key)
}

func (c disturbedCatalog) ReadRows(ctx context.Context, keys []objects.Key) (map[objects.Key][]byte, error) {
	if keys[0] == "before-read" {
		c.putAgain(keys[0])
	}
	return c.Catalog.ReadRows(ctx, keys)
}

func (c disturbedCatalog) SwapAll(ctx context.Context, swaps []bodies.SmallSwap) error {
	err := c.Catalog.SwapAll(ctx, swaps)
	if err == nil && swaps[0].Key == "unconfirmed" {
		return wire.Errorf(wire.CodeOutcomeUnknown, "the commit got no answer")
	}
	return err
}

func (c disturbedCatalog) DeleteVersions(ctx context.Context, versions map[objects.Key]bodies.Name) map[objects.Key]error {
	if _, found := versions["before-delete"]; found {
		c.putAgain("before-delete")
	}
	return c.Catalog.DeleteVersions(ctx, versions)
}

func TestMoveOfAGroupLosesNothing(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()

	a := apitest.StartWith(t, func(cfg *httpapi.Config) {
		undisturbed, store := cfg.Buckets, cfg.Objects.Store("corpus")
		putAgain := func(key objects.Key) {
			if _, err := store.Put(t.Context(), key, strings.NewReader("newer"), objects.PutOptions{}); err != nil {
				t.Error(err)
			}
		}

		cfg.Buckets = buckets.New(buckets.Config{
			Node: "n1", Dir: t.TempDir(), View: cfg.Store.View,
			Catalogs: func(ctx context.Context, id wire.FrameDBID, use func(bodies.Catalog) error) error {
				return undisturbed.Catalog(ctx, id, func(c bodies.Catalog) error { return use(disturbedCatalog{c, putAgain}) })
			},
		})
		t.Cleanup(cfg.Buckets.Close)
	})
	a.Bucket("corpus", mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0"))
	b := manyBucket{url: a.URL, store: objects.New(rest(t, a.URL, "corpus"))}

	for _, key := range []string{"before-read", "before-delete", "a", "b", "c", "d"} {
		putObject(t, b.store, key, "older")
	}

	t.Run("a put before the copy is moved", func(t *testing.T) {
		wantResults(t, b.post(t, "move-many", movesOf("", "before-read", "to/read", "a", "to/a")), "ok", "ok")
		wantOutcomes(t, b.post(t, "get-many", keysOf("before-read", "to/read")), "not_found", "newer")
	})

	t.Run("a put after the copy stays", func(t *testing.T) {
		wantResults(t, b.post(t, "move-many", movesOf("", "before-delete", "to/delete", "b", "to/b")), "precondition_failed", "ok")
		wantOutcomes(t, b.post(t, "get-many", keysOf("before-delete", "to/delete")), "newer", "older")
	})

	t.Run("an unconfirmed copy ends the request", func(t *testing.T) {
		putObject(t, b.store, "large", strings.Repeat("l", bodies.MaxInline+1))

		moves := movesOf("", "large", "to/large", "c", "unconfirmed", "d", "to/d")
		wantResults(t, b.post(t, "move-many", moves), "unavailable", "outcome_unknown", "outcome_unknown")
		wantOutcomes(t, b.post(t, "get-many", keysOf("c", "d", "to/large")), "older", "older", "not_found")
	})
}

func TestMoveManyIsNotRepeatedAfterALostAnswer(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		requests.Add(1)
		panic(http.ErrAbortHandler)
	}))
	defer server.Close()

	moves := objectstream.Moves{Moves: []objectstream.Move{{Key: "a", NewKey: "b"}}}
	_, err := rest(t, server.URL, "corpus").Move(t.Context(), moves, objects.Condition{}, func(int64) {})

	if !errors.Is(err, wire.ErrOutcomeUnknown) || requests.Load() != 1 {
		t.Errorf("got %v after %d requests, want an unknown outcome after one", err, requests.Load())
	}
}
