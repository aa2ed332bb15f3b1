package httpapi_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/raftstore/state"
)

// heldPuts is a backend whose put reads its object, and then ends with what arrives on outcome.
type heldPuts struct {
	objects.Backend
	outcome chan error
}

func (h heldPuts) Put(ctx context.Context, key objects.Key, src *objects.Source, _ objects.PutOptions) (objects.Info, error) {
	if _, err := io.Copy(io.Discard, src); err != nil {
		return objects.Info{}, err
	}

	select {
	case err := <-h.outcome:
		return objects.Info{Key: key, Size: src.Size(), Sum: src.Sum()}, err
	case <-ctx.Done():
		return objects.Info{}, ctx.Err()
	}
}

func TestCopyReportsItsProgress(t *testing.T) {
	t.Parallel()
	origin := objects.New(redisstore.New(redisstore.Config{Master: fixedMaster{redistest.Start(t).Client()}}))
	held := heldPuts{outcome: make(chan error, 1)}

	a := newAPI(t, func(cfg *httpapiConfig) {
		cfg.Objects = &stores{by: map[wire.FrameDBID]*objects.Store{"origin": origin, "held": objects.New(held)}}
	})
	a.server.SetProgressEvery(time.Millisecond)
	a.do("PUT", "/v1/framedbs/origin/objects/a", "bytes").want(t, 201)
	target := rest(t, a.tcp(), "held")

	for _, want := range []error{nil, wire.ErrDiskFull} {
		var copied int64
		info, err := target.CopyWithProgress(t.Context(), "b", "origin", "a", objects.Condition{}, func(n int64) {
			copied += n
			if n > 0 && copied == 5 { // the copy ends only after its client has seen the progress
				held.outcome <- want
			}
		})

		if !errors.Is(err, want) || (err == nil && info.Sum.String() != sumOf("bytes")) {
			t.Errorf("got %+v and %v, want %v", info, err, want)
		}
	}
}

// growingObjects is a backend whose objects had one byte at each stat, and were then replaced.
type growingObjects struct{ objects.Backend }

func (g growingObjects) Stat(ctx context.Context, key objects.Key) (objects.Info, error) {
	info, err := g.Backend.Stat(ctx, key)
	info.Size = 1
	return info, err
}

// emptyStores reports no usage for any instance.
type emptyStores struct{ *stores }

func (emptyStores) Usage(context.Context, wire.FrameDBID) (int64, error) { return 0, nil }

func TestCopyAndMoveNeedRoomForTheVersionThatTheyRead(t *testing.T) {
	t.Parallel()
	backend := redisstore.New(redisstore.Config{Master: fixedMaster{redistest.Start(t).Client()}})
	by := map[wire.FrameDBID]*objects.Store{"origin": objects.New(growingObjects{backend}), "disk": objects.New(backend)}

	tokens := newNarrowTokens(t)
	a := newAPI(t, tokens.configure, func(cfg *httpapiConfig) { cfg.Objects = emptyStores{&stores{by: by}} })
	a.store.must(t, state.CreateStorage{ID: "disk", Spec: wire.StorageSpec{NodeTag: "node-1", StorageSize: "2Mi"}})
	a.store.must(t, state.PutIngestion{Source: "vault", Spec: wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "disk"}}})
	putObject(t, by["origin"], "large", strings.Repeat("l", 2<<20))
	putObject(t, by["origin"], "small", "fits")
	tokens.grant("writer", "instances=origin,disk sources=cam")

	t.Run("copy", func(t *testing.T) {
		const route, origin = "/v1/framedbs/disk/objects/copy", "origin/"
		a.doNarrow("PUT", route, "", wire.HeaderCopySource, origin+"large").want(t, 507)
		a.doNarrow("PUT", route, "", wire.HeaderCopySource, origin+"small").want(t, 201)
	})
	t.Run("move", func(t *testing.T) {
		const route = "/v1/framedbs/origin/move-many"
		wantResults(t, a.doNarrow("POST", route, movesOf("disk", "large", "moved")), "disk_full")
		wantResults(t, a.doNarrow("POST", route, movesOf("disk", "small", "moved")), "ok")
	})
}
