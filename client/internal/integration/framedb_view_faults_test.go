package integration

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// contentOf returns what a view shows now, "" if the frame is missing, and whether it is
// in shared memory.
func (s *cacheFixture) contentOf(db *client.FrameDB, opts client.ViewOptions, key string) (text string, shared bool) {
	s.t.Helper()
	view, err := db.ViewFrames(s.t.Context(), cam, []string{key}, opts)
	if err != nil {
		s.t.Fatal(err)
	}
	defer view.Release()
	return string(view.Frames[0].Data), view.Shared == 1
}

// TestViewsFollowFailover: no frame of the former master is seen any more.
func TestViewsFollowFailover(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := newCacheFixtureOf(t, 64<<20, 3)
	db, key := s.open(), frame(1).Data("8x8")
	s.set(key, []byte("before"))
	s.view(db, client.ViewOptions{}, key).Release()
	s.servers.Failover()
	now := s.servers.Master().Client()
	testkit.Until(t, "the program writes to the new master", func() error {
		return now.Set(t.Context(), key, "after", 0).Err()
	})
	testkit.Until(t, "the new master's frame in shared memory", func() error {
		text, shared := s.contentOf(db, client.ViewOptions{}, key)
		if text != "after" || !shared {
			return fmt.Errorf("%q, shared: %v", text, shared)
		}
		return nil
	})
	for n := range 50 {
		want := fmt.Sprint("version ", n)
		if err := now.Set(t.Context(), key, want, 0).Err(); err != nil {
			t.Fatal(err)
		}
		if text, _ := s.contentOf(db, client.ViewOptions{Fresh: true}, key); text != want {
			t.Fatalf("got %q, want %q", text, want)
		}
	}
}

// The agent does not serve cached frames of an unresponsive master, because they may be
// stale.
func TestCacheIsBypassedWhenMasterIsUnresponsive(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := newCacheFixture(t, 64<<20)
	db, key := s.open(), frame(1).Data("8x8")
	s.set(key, []byte("frame"))
	s.view(db, client.ViewOptions{}, key).Release()
	lend := s.lender()
	s.servers.Servers[0].Pause()
	testkit.Until(t, "nothing is served", func() error {
		if loan := lend(key); loan != nil {
			loan.End()
			return errors.New("the frame is")
		}
		return nil
	})
	s.servers.Servers[0].Resume()
	s.view(db, client.ViewOptions{}, key).Release()
}

// Redis stops tracking the keys of a connection that it closes.
func TestViewsStayCurrentAfterRedisDisconnects(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := newCacheFixture(t, 64<<20)
	db, key := s.open(), frame(1).Data("8x8")
	s.set(key, []byte("first"))
	s.view(db, client.ViewOptions{}, key).Release()
	for n := range 20 {
		// Redis closes the reading connections of the agent; its listener stays.
		if err := s.redis.Do(t.Context(), "CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes").Err(); err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprint("version ", n)
		s.set(key, []byte(want))
		if text, _ := s.contentOf(db, client.ViewOptions{Fresh: true}, key); text != want {
			t.Fatalf("got %q, want %q", text, want)
		}
		s.view(db, client.ViewOptions{}, key).Release()
	}
}

// The client ignores an agent that follows a different master, for example after a
// partition.
func TestViewsIgnoreAgentWithDifferentMaster(t *testing.T) {
	t.Parallel()
	s := newCacheFixture(t, 64<<20)
	db, key, other := s.open(), frame(1).Data("8x8"), redistest.Start(t)
	s.set(key, []byte("right"))
	if err := other.Client().Set(t.Context(), key, "wrong", 0).Err(); err != nil {
		t.Fatal(err)
	}
	s.master.Store(other)
	lend := s.lender()
	testkit.Until(t, "the agent follows it", func() error {
		loan := lend(key)
		if loan == nil {
			return errors.New("there is no frame")
		}
		defer loan.End()
		if string(loan.Start(10)) != "wrong" {
			return errors.New("it is the right one still")
		}
		return nil
	})
	for _, fresh := range []bool{false, true} {
		if text, shared := s.contentOf(db, client.ViewOptions{Fresh: fresh}, key); text != "right" || shared {
			t.Errorf("got %q, shared: %v", text, shared)
		}
	}
}

// Expired frames disappear for readers even before Redis removes them.
func TestViewsHideExpiredFrames(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const life = 50 * time.Millisecond
	s := newCacheFixture(t, 64<<20)
	db, key, later := s.open(), frame(1).Data("8x8"), frame(2).Data("8x8")
	s.set(key, []byte("frame"))
	s.view(db, client.ViewOptions{}, key).Release()
	if err := s.redis.Do(t.Context(), "DEBUG", "SET-ACTIVE-EXPIRE", "0").Err(); err != nil {
		t.Fatal(err)
	}
	for range 5 {
		err := errors.Join(s.redis.Set(t.Context(), key, "frame", life).Err(), s.redis.Set(t.Context(), later, "frame", life).Err())
		if err != nil {
			t.Fatal(err)
		}
		s.contentOf(db, client.ViewOptions{Fresh: true}, key)
		// Accessing the key would make Redis remove it.
		testkit.Until(t, "a later frame has expired", func() error {
			if s.redis.Exists(t.Context(), later).Val() == 1 {
				return errors.New("it is there")
			}
			return nil
		})
		if text, _ := s.contentOf(db, client.ViewOptions{Fresh: true}, key); text != "" {
			t.Errorf("%q is still seen", text)
		}
	}
}

// A refused client reads from Redis and tries shared memory again later.
func TestRefusedClientReadsFromRedis(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := newCacheFixture(t, 64<<20)
	s.refused.Store(true)
	db, key := s.open(), frame(1).Data("8x8")
	s.set(key, []byte("frame"))
	for range 3 {
		if text, shared := s.contentOf(db, client.ViewOptions{}, key); text != "frame" || shared {
			t.Errorf("got %q, shared: %v", text, shared)
		}
	}
	s.refused.Store(false)
	s.view(db, client.ViewOptions{}, key).Release()
}

// Held views do not change while frames are overwritten and shared memory is scarce.
func TestHeldViewsDoNotChange(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := newCacheFixture(t, 4<<20)
	const keys = 8
	write := func(n int, letter byte) {
		s.set(frame(n).Data("8x8"), bytes.Repeat([]byte{letter}, 50_000*(1+n)))
	}
	for n := range keys {
		write(n, 'a')
	}
	s.view(s.open(), client.ViewOptions{}, frame(0).Data("8x8")).Release()
	var work sync.WaitGroup
	for range 4 {
		db := s.open()
		work.Go(func() { viewAndHold(t, db, keys) })
	}
	for i := range 300 {
		write(i%keys, byte('a'+i%26))
	}
	work.Wait()
}

// viewAndHold looks at random frames and checks each twice: at once, and some looks
// later.
func viewAndHold(t *testing.T, db *client.FrameDB, keys int) {
	whole := func(v *client.View, n int) {
		data := v.Frames[0].Data
		if len(data) != 50_000*(1+n) || bytes.Count(data, data[:1]) != len(data) {
			t.Errorf("frame %d has %d bytes, which are not all the same", n, len(data))
		}
	}
	type held struct {
		view *client.View
		n    int
	}
	var all []held
	for i := range 400 {
		n := rand.IntN(keys)
		view, err := db.ViewFrames(t.Context(), cam, []string{frame(n).Data("8x8")}, client.ViewOptions{Fresh: i%5 == 0})
		if err != nil {
			t.Error(err)
			return
		}
		whole(view, n)
		all = append(all, held{view, n})
		if len(all) > 5 {
			whole(all[0].view, all[0].n)
			all[0].view.Release()
			all = all[1:]
		}
	}
	for _, h := range all {
		whole(h.view, h.n)
		h.view.Release()
	}
}
