package redisstore

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// countingMaster counts pipelines, each of which is one round trip of a read.
type countingMaster struct {
	rdb   *redis.Client
	trips int
}

func (m *countingMaster) Redis(context.Context) (*redis.Client, error) { return m.rdb, nil }

// sizedObjects is a backend with a small object and two larger ones.
type sizedObjects struct {
	*Backend
	master *countingMaster
	data   map[objects.Key][]byte
}

func newSizedObjects(t *testing.T) sizedObjects {
	master := &countingMaster{rdb: redistest.Start(t).Client()}
	s := sizedObjects{Backend: New(Config{Master: master}), master: master, data: map[objects.Key][]byte{}}

	for key, size := range map[objects.Key]int{"small": 1000, "medium": 300 << 10, "large": 1<<20 + 1} {
		s.data[key] = testkit.Noise(string(key), size)
		if _, err := objects.New(s.Backend).Put(t.Context(), key, bytes.NewReader(s.data[key]), objects.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}

	master.rdb.AddHook(afterPipeline(func() { master.trips++ }))
	return s
}

// read checks an object's bytes. It returns the round trips, and the size of the open object's buffer.
func (s sizedObjects) read(t *testing.T, key objects.Key) (trips, buffer int) {
	t.Helper()
	s.master.trips = 0
	o, err := s.Open(t.Context(), key, objects.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer o.Close()

	buffer = len(o.(*object).buf.Bytes)
	if got, err := o.Next(t.Context()); err != nil || !bytes.Equal(got, s.data[key]) {
		t.Fatalf("%s: got %d bytes and %v, want the %d that were put", key, len(got), err, len(s.data[key]))
	}
	return s.master.trips, buffer
}

func TestGetExpectsTheSizeOfThePreviousObject(t *testing.T) {
	t.Parallel()
	s := newSizedObjects(t)

	for i, step := range []struct {
		key   objects.Key
		trips int
	}{{"small", 1}, {"medium", 2}, {"medium", 1}, {"large", 2}, {"large", 1}, {"medium", 1}, {"small", 1}, {"medium", 2}} {
		trips, buffer := s.read(t, step.key)
		if trips != step.trips {
			t.Errorf("get %d, %s: got %d round trips, want %d", i, step.key, trips, step.trips)
		}
		if limit := 2*len(s.data[step.key]) + head; buffer > limit {
			t.Errorf("get %d, %s: got a buffer of %d bytes, want at most %d", i, step.key, buffer, limit)
		}
		if len(s.opening) > 0 {
			t.Errorf("get %d, %s: got %d first blocks in progress, want none", i, step.key, len(s.opening))
		}
	}
}

func TestOnlyLargeGetsWaitForOtherLargeGets(t *testing.T) {
	t.Parallel()
	s := newSizedObjects(t)
	s.read(t, "large")
	for range maxOpening {
		s.opening <- struct{}{}
	}

	// The get is canceled once it has seen the size.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	s.master.rdb.AddHook(afterPipeline(cancel))
	s.master.trips = 0
	if _, err := s.Open(ctx, "large", objects.GetOptions{}); !errors.Is(err, context.Canceled) || s.master.trips != 1 {
		t.Errorf("got %v after %d round trips, want the get to wait after one until it is canceled", err, s.master.trips)
	}

	s.read(t, "small")
	if len(s.opening) != maxOpening {
		t.Errorf("got %d first blocks in progress, want %d", len(s.opening), maxOpening)
	}
}

// afterPipeline is a hook that runs after each pipeline.
type afterPipeline func()

func (afterPipeline) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (afterPipeline) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (f afterPipeline) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		defer f()
		return next(ctx, cmds)
	}
}
