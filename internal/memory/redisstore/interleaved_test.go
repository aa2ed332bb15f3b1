package redisstore_test

import (
	"bytes"
	"cmp"
	"context"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// interleaver lets another client act around each command. It splits pipelines, as Redis does with long ones.
type interleaver func(cmd redis.Cmder, send func() error) error

func (i interleaver) DialHook(next redis.DialHook) redis.DialHook { return next }

func (i interleaver) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		return i(cmd, func() error { return next(ctx, cmd) })
	}
}

func (i interleaver) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) (first error) {
		for _, cmd := range cmds {
			first = cmp.Or(first, i(cmd, func() error { return next(ctx, []redis.Cmder{cmd}) }))
		}
		return first
	}
}

func interleavedStore(t *testing.T, s *redistest.Server, around interleaver) *objects.Store {
	opts := *s.Client().Options()
	rdb := redis.NewClient(&opts)
	t.Cleanup(func() { rdb.Close() })

	rdb.Ping(t.Context()) // the login is no part of a call
	rdb.AddHook(around)
	return storeAt(t, rdb, redisstore.Config{})
}

func TestListingHasAnObjectThatIsReplacedAtAnyPoint(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client()
	writer := storeAt(t, rdb, redisstore.Config{PartSize: redisstore.BlockSize})

	var next []byte
	var commandsLeft int
	reader := interleavedStore(t, s, func(_ redis.Cmder, send func() error) error {
		if commandsLeft--; commandsLeft == 0 {
			mustPut(t, writer, "o", next, objects.PutOptions{})
		}
		return send()
	})

	small, large := random(1), random(redisstore.BlockSize+1)
	lists := map[string]func(context.Context, objects.ListOptions) (objects.Page, error){"List": reader.List, "ListSorted": reader.ListSorted}
	for name, list := range lists {
		for _, versions := range [][2][]byte{{small, random(2)}, {small, large}, {large, small}} {
			for point, isReplaced := 1, true; isReplaced; point++ {
				rdb.FlushAll(t.Context())
				mustPut(t, writer, "o", versions[0], objects.PutOptions{})
				next, commandsLeft = versions[1], point

				page, err := list(t.Context(), objects.ListOptions{})
				if err != nil || len(page.Objects) != 1 || page.Objects[0].Foreign {
					t.Errorf("%s, from %d to %d bytes before command %d: got %+v and %v, want the object with its metadata",
						name, len(versions[0]), len(next), point, page.Objects, err)
				}
				isReplaced = commandsLeft <= 0
			}
		}
	}
}

func TestGetTakesNoReplacedValueForAForeignOne(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	writer := storeAt(t, s.Client(), redisstore.Config{})
	data := random(redisstore.BlockSize + 1)
	mustPut(t, writer, "o", data, objects.PutOptions{})

	// The key is empty whenever a script probes the value. Only that script has the index as its last argument.
	reader := interleavedStore(t, s, func(cmd redis.Cmder, send func() error) error {
		if args := cmd.Args(); args[len(args)-1] != "framedb:index" {
			return send()
		}

		if err := writer.Delete(t.Context(), "o", objects.Condition{}); err != nil {
			t.Error(err)
		}
		defer mustPut(t, writer, "o", data, objects.PutOptions{})
		return send()
	})

	got, info, err := reader.ReadAll(t.Context(), "o", objects.MaxSize)
	if err != nil || info.Foreign || !bytes.Equal(got, data) {
		t.Errorf("got %d bytes, %+v and %v, want the object with its metadata", len(got), info, err)
	}
}

func TestStatTakesNoStaleMetadataForThatOfANewVersion(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	writer := storeAt(t, s.Client(), redisstore.Config{})
	mustPut(t, writer, "o", random(1), objects.PutOptions{})
	s.Client().Set(t.Context(), "o", random(2), 0)

	isReplaced := false
	reader := interleavedStore(t, s, func(cmd redis.Cmder, send func() error) error {
		if cmd.Name() == "hmget" && !isReplaced {
			isReplaced = true
			defer mustPut(t, writer, "o", random(3), objects.PutOptions{})
		}
		return send()
	})

	if got, err := reader.Stat(t.Context(), "o"); err != nil || got.Size != 3 {
		t.Errorf("got %+v and %v, want the version of 3 bytes", got, err)
	}
}
