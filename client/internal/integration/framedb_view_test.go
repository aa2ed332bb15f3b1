package integration

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/test/testkit"
)

// mib is n MiB of one letter.
func mib(letter byte, n int) []byte { return bytes.Repeat([]byte{letter}, n<<20) }

func TestViewsReadSharedMemory(t *testing.T) {
	t.Parallel()
	s := newCacheFixture(t, 256<<20)
	one, two := frame(1).Data("8x8"), frame(2).Data("8x8")
	small, large := []byte("small"), bytes.Repeat([]byte("large"), 1<<20)
	s.set(one, small)
	s.set(two, large)
	for range 2 { // programs
		db := s.open()
		for range 3 {
			view := s.view(db, client.ViewOptions{}, one, two)
			if !bytes.Equal(view.Frames[0].Data, small) || !bytes.Equal(view.Frames[1].Data, large) {
				t.Error("the frames are not those that were written")
			}
			view.Release()
		}
	}
}

// TestFreshViewsAreNeverStale: the frame is written again before each call.
func TestFreshViewsAreNeverStale(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := newCacheFixture(t, 256<<20)
	db, key := s.open(), frame(1).Data("8x8")
	s.set(key, nil)
	s.view(db, client.ViewOptions{Fresh: true}, key).Release()
	shared := 0
	for n := range 500 {
		want := fmt.Sprint("version ", n)
		s.set(key, []byte(want))
		for range 2 {
			view, err := db.ViewFrames(t.Context(), cam, []string{key}, client.ViewOptions{Fresh: true})
			if err != nil {
				t.Fatal(err)
			}
			if got := string(view.Frames[0].Data); got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
			shared += view.Shared
			view.Release()
		}
	}
	if shared == 0 {
		t.Error("no frame was in shared memory")
	}
}

// New views soon reflect overwrites and deletions. Existing views do not change.
func TestViewsFollowChanges(t *testing.T) {
	t.Parallel()
	s := newCacheFixture(t, 256<<20)
	db, key := s.open(), frame(1).Data("8x8")
	s.set(key, mib('a', 1))
	before := s.view(db, client.ViewOptions{}, key)
	defer before.Release()
	s.set(key, mib('b', 1))
	testkit.Until(t, "the new frame", func() error {
		view := s.view(db, client.ViewOptions{}, key)
		defer view.Release()
		if !bytes.Equal(view.Frames[0].Data, mib('b', 1)) {
			return errors.New("it is the old one")
		}
		return nil
	})
	s.redis.Del(t.Context(), key)
	testkit.Until(t, "the frame is gone", func() error {
		view, err := db.ViewFrames(t.Context(), cam, []string{key}, client.ViewOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer view.Release()
		if f := view.Frames[0]; !f.Missing || f.Key != key || f.Data != nil {
			return fmt.Errorf("it has %d bytes", len(f.Data))
		}
		return nil
	})
	if !bytes.Equal(before.Frames[0].Data, mib('a', 1)) {
		t.Error("the view of before has changed")
	}
}

// Frames stay correct while held views fill the shared memory, and afterwards.
func TestFullSharedMemoryFallsBackToCopies(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := newCacheFixture(t, 8<<20)
	var keys []string
	for n := range 12 {
		keys = append(keys, frame(n).Data("8x8"))
		s.set(keys[n], mib(byte('a'+n), 1))
	}
	s.view(s.open(), client.ViewOptions{}, keys[0]).Release()
	for range 3 {
		var held []*client.View
		shared := 0
		for range 6 { // programs: each may hold a quarter
			db := s.open()
			for n, key := range keys {
				view, err := db.ViewFrames(t.Context(), cam, []string{key}, client.ViewOptions{})
				if err != nil {
					t.Fatal(err)
				}
				if !bytes.Equal(view.Frames[0].Data, mib(byte('a'+n), 1)) {
					t.Fatalf("frame %d is not what was written", n)
				}
				held = append(held, view)
				shared += view.Shared
			}
		}
		if shared == 0 || shared == len(held) {
			t.Errorf("%d of %d views are in shared memory", shared, len(held))
		}
		for i, view := range held {
			if !bytes.Equal(view.Frames[0].Data, mib(byte('a'+i%len(keys)), 1)) {
				t.Errorf("view %d has changed while it was held", i)
			}
			view.Release()
		}
	}
}

// Views stay valid when the agent stops. Reads use Redis until it is back.
func TestViewsOutliveTheAgent(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := newCacheFixture(t, 64<<20)
	db, one, two := s.open(), frame(1).Data("8x8"), frame(2).Data("8x8")
	s.set(one, mib('a', 1))
	s.set(two, mib('b', 1))
	before := s.view(db, client.ViewOptions{}, one)
	s.stop()
	for range 3 {
		view, err := db.ViewFrames(t.Context(), cam, []string{two}, client.ViewOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if view.Shared != 0 || !bytes.Equal(view.Frames[0].Data, mib('b', 1)) {
			t.Errorf("%d frames are shared, of %d bytes", view.Shared, len(view.Frames[0].Data))
		}
		view.Release()
	}
	s.start(64 << 20)
	s.view(db, client.ViewOptions{}, two).Release()
	if !bytes.Equal(before.Frames[0].Data, mib('a', 1)) {
		t.Error("the view of before has changed")
	}
	before.Release()
}
