package httpapi_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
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
