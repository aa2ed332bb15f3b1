package integration

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framecache"
	"github.com/framedb/framedb/internal/memory/sharedmem"
	"github.com/framedb/framedb/internal/test/testkit"
)

// metric returns a counter or gauge of the frame cache.
func (s *cacheFixture) metric(name string) float64 {
	s.t.Helper()
	families, _ := s.metrics.Gather()
	for _, f := range families {
		if f.GetName() == "framedb_shared_memory_"+name {
			return f.Metric[0].GetCounter().GetValue() + f.Metric[0].GetGauge().GetValue()
		}
	}
	s.t.Fatalf("there is no metric %s", name)
	return 0
}

func (s *cacheFixture) share(db *client.FrameDB, key wire.FrameKey, sizes map[string][]byte) {
	s.t.Helper()
	if _, err := db.PutFrame(s.t.Context(), key, sizes, frames.PutOptions{Share: true}); err != nil {
		s.t.Fatal(err)
	}
}

// text returns what a view of the key shows, wherever it comes from.
func (s *cacheFixture) text(db *client.FrameDB, opts client.ViewOptions, key string) string {
	s.t.Helper()
	view, err := db.ViewFrames(s.t.Context(), cam, []string{key}, opts)
	if err != nil {
		s.t.Fatal(err)
	}
	defer view.Release()
	return string(view.Frames[0].Data)
}

func TestSharedFramesAreNotReadFromRedis(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := newCacheFixture(t, 64<<20)
	s.plane.Write(cam, "tag-a", "c1", `{"groups":true}`)
	db, consumer := s.open(), sharedmem.New(s.socket, func() string { return "" })
	defer consumer.Close()
	id, n := s.hold(consumer), uint64(0)
	// The second frame needs a larger outbox. A writer's copy is served only briefly, so the
	// test retries on a busy machine.
	for _, large := range [][]byte{mib('a', 1), mib('b', 2)} {
		testkit.Until(t, "a frame that comes from its writer", func() error {
			n++
			key, filled := wire.NewFrameKey(cam, 0, 0, n), s.metric("filled_total")
			s.share(db, key, map[string][]byte{"1x1": []byte(key.Count()), "8x8": large})
			view := s.view(db, client.ViewOptions{}, key.Data("1x1"), key.Data("8x8"))
			defer view.Release()
			if string(view.Frames[0].Data) != key.Count() || !bytes.Equal(view.Frames[1].Data, large) {
				t.Fatal("the view differs from the frame")
			}
			mark, err := s.redis.Do(t.Context(), "PEXPIRETIME", key.Count()).Int64()
			loan := s.server.Lend(t.Context(), id, "c1", []string{key.Data("8x8")}, []framecache.Mark{{Count: key.Count(), At: mark}})[0]
			if loan == nil {
				return errors.Join(err, errors.New("a consumer gets a copy"))
			}
			loan.End()
			if s.metric("filled_total") != filled {
				return errors.New("the agent read it from Redis")
			}
			return nil
		})
	}
}

func TestRedisStaysAuthoritativeForSharedFrames(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := newCacheFixture(t, 64<<20)
	db, n := s.open(), uint64(0)
	shared := func() (key string) {
		testkit.Until(t, "a writer's frame in shared memory", func() error {
			n++
			f, written := wire.NewFrameKey(cam, 0, 0, n), s.metric("written_total")
			key = f.Data("8x8")
			s.share(db, f, map[string][]byte{"8x8": []byte("shared")})
			if s.text(db, client.ViewOptions{}, key); s.metric("written_total") == written {
				return errors.New("the agent did not take it")
			}
			return nil
		})
		return key
	}
	key := shared()
	s.set(key, []byte("replaced"))
	if got := s.text(db, client.ViewOptions{Fresh: true}, key); got != "replaced" {
		t.Errorf("a fresh view shows %q", got)
	}
	key = shared()
	s.set(key, []byte("replaced"))
	testkit.Until(t, "a view of the new value", func() error {
		if got := s.text(db, client.ViewOptions{}, key); got != "replaced" {
			return fmt.Errorf("it shows %q", got)
		}
		return nil
	})
	shared()
	s.redis.Del(t.Context(), s.redis.Keys(t.Context(), "*").Val()...)
	testkit.Until(t, "free memory", func() error {
		if used := s.metric("used_bytes"); used > 0 {
			return fmt.Errorf("%v bytes are in use", used)
		}
		return nil
	})
}

func TestSharedMemoryHidesFramesNotStoredInRedis(t *testing.T) {
	t.Parallel()
	s := newCacheFixture(t, 64<<20)
	db, key, master := s.open(), frame(1).Data("8x8"), s.servers.Servers[0].Endpoint
	s.set(key, []byte("stored"))
	s.view(db, client.ViewOptions{}, key).Release()
	check := func(name string) {
		t.Helper()
		if got := s.text(db, client.ViewOptions{}, key); got != "stored" {
			t.Errorf("%s: a view shows %q", name, got)
		}
	}
	offer := func(to wire.Endpoint) (offered sharedmem.Offered) {
		writer := sharedmem.New(s.socket, func() string { return "" })
		t.Cleanup(writer.Close)
		testkit.Until(t, "an offer", func() (err error) {
			offered, err = writer.Offer(t.Context(), "c1", to, []string{key}, [][]byte{[]byte("offered")})
			return err
		})
		return offered
	}

	stalled := offer(master)
	check("the writer stalls")
	stalled.Commit(sharedmem.Commit{})

	offer(wire.Endpoint{Host: master.Host, Port: 1}).Commit(sharedmem.Commit{Stored: true})
	check("the writer has another master")

	s.redis.ConfigSet(t.Context(), "maxmemory", "1")
	if _, err := db.PutFrame(t.Context(), frame(1), map[string][]byte{"8x8": []byte("offered")}, frames.PutOptions{Share: true}); !errors.Is(err, wire.ErrOverloaded) {
		t.Errorf("a put into a full Redis: %v", err)
	}
	check("Redis refuses the write")
	s.redis.ConfigSet(t.Context(), "maxmemory", "0")

	s.readOnly.Store(true)
	offer(master).Commit(sharedmem.Commit{Stored: true})
	check("the token is a reader's")

	s.stop()
	s.share(db, frame(1), map[string][]byte{"8x8": []byte("without an agent")})
	if got := s.text(db, client.ViewOptions{}, key); got != "without an agent" {
		t.Errorf("without an agent a view shows %q", got)
	}
}
