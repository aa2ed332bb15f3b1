package ingest

import (
	"context"
	"slices"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
)

// dyingReader is the queue of a reader that gets no further than to its first acknowledgement.
type dyingReader struct {
	rdb *redis.Client
	die func()
}

func (r dyingReader) Redis(context.Context) (*redis.Client, error) { return r.rdb, nil }

func (r dyingReader) DialHook(next redis.DialHook) redis.DialHook { return next }

func (r dyingReader) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		if slices.ContainsFunc(commands, isAcknowledgement) {
			r.die()
			return context.Canceled
		}
		return next(ctx, commands)
	}
}

func (r dyingReader) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error {
		if isAcknowledgement(command) {
			r.die()
			return context.Canceled
		}
		return next(ctx, command)
	}
}

func isAcknowledgement(command redis.Cmder) bool {
	return slices.ContainsFunc(command.Args(), func(word any) bool { return word == "LTRIM" || word == "XACK" })
}

func TestQueueReaderCrashStoresEachElementOnce(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()

	for kind, add := range queueKinds(t) {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			_, store := startStore(t)
			fx := newFixture(t, nil)
			fx.routes.set(source, Settings{}, Target{Name: OfFrameDB("archive"), Storage: true, Destination: NewStorage(store)})

			// The pictures are equal and have no name, so only their positions tell them apart.
			const elements = 3
			for range elements {
				if err := add(fx.rdb(), string(picture())); err != nil {
					t.Fatal(err)
				}
			}
			wantObjects := func(when string) {
				t.Helper()
				fx.idle()
				if page, err := store.List(t.Context(), objects.ListOptions{}); err != nil || len(page.Objects) != elements {
					t.Fatalf("%s: got %d objects and %v, want %d", when, len(page.Objects), err, elements)
				}
			}

			input := Input{Kind: kind, Cluster: "c1", Key: "q"}
			ctx, die := context.WithCancel(t.Context())
			options := fx.rdb().Options()
			reader := dyingReader{redis.NewClient(&redis.Options{Network: options.Network, Addr: options.Addr, Password: options.Password}), die}
			defer reader.rdb.Close()
			reader.rdb.AddHook(reader)

			(&Fetcher{Service: fx.service, Source: source, Input: input, Queues: reader}).Run(ctx)
			wantObjects("at the crash")

			// A new service remembers no frame.
			fx.stop()
			fx.start()
			fx.fetching(input)
			fx.length("q", 0)
			fx.length("q:taken:agent", 0)
			wantObjects("after the restart")
		})
	}
}
