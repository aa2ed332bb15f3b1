package client_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/planetest"
)

func TestMovedSourceLosesNothing(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	p := planetest.Start(t)
	p.AddCluster(t, "old", 1)
	p.AddCluster(t, "new", 1)
	p.Write(cam, "tag-a", "old", "")
	db := p.Open(t)
	reads := &asyncReads{calls: map[int]int{}}
	if err := db.RegisterFramesChannel(cam, reads.callback); err != nil {
		t.Fatal(err)
	}
	const many = 300
	for n := range many {
		if n == many/3 {
			p.Write(cam, "tag-a", "new", "")
		}
		mustPut(t, db, n, map[string][]byte{"8x8": fmt.Append(nil, n)})
		if err := db.GetFramesAsync(t.Context(), cam, []string{frame(n).Data("8x8")}, n, nil); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Until(t, "the move is followed", func() error {
		_, m, err := db.Cluster(t.Context(), cam)
		if m.Cluster != "new" {
			return fmt.Errorf("it goes to %q, %v", m.Cluster, err)
		}
		return nil
	})
	for n := range many { // those on the old cluster as well
		if got := read(t, db, frame(n).Data("8x8")); got[0] != fmt.Sprint(n) {
			t.Fatalf("frame %d is %q", n, got)
		}
	}
	reads.wantOnceEach(t, many) // before their frames go
	decrementTwice(t, db, many)
}

func TestMoveIsLearnedFromAnotherAgent(t *testing.T) {
	t.Parallel()
	p := planetest.Start(t)
	p.SecondAgent(t)
	p.AddCluster(t, "old", 1)
	p.AddCluster(t, "new", 1)
	p.Write(cam, "tag-a", "old", "")
	db := p.Open(t)
	mustPut(t, db, 1, map[string][]byte{"8x8": []byte("one")})
	p.CloseClientConnections()
	p.Server.Close()
	p.Write(cam, "tag-a", "new", "")
	testkit.Until(t, "the move is followed", func() error {
		_, m, err := db.Cluster(t.Context(), cam)
		if m.Cluster != "new" {
			return fmt.Errorf("it goes to %q, %v", m.Cluster, err)
		}
		return nil
	})
	want(t, "the frame that was left behind", read(t, db, frame(1).Data("8x8")), []string{"one"})
}

// decrementTwice releases the frames' only reference and retries the call.
func decrementTwice(t *testing.T, db *client.FrameDB, many int) {
	t.Helper()
	batch := make([]wire.Decrement, many)
	for n := range batch {
		batch[n] = decrementOne(n, "8x8")
	}
	for range 2 {
		got, err := db.DecrBatchKeys(client.WithRequestID(t.Context(), "once"), cam, batch)
		if err != nil {
			t.Fatal(err)
		}
		for n, r := range got {
			if r.Deleted != 1 {
				t.Fatalf("frame %d: %+v", n, r)
			}
		}
	}
}

// asyncReads counts the callbacks of reads that gave their number as Extra.
type asyncReads struct {
	mu    sync.Mutex
	calls map[int]int // guarded by mu
	bad   int         // guarded by mu: those without their frame
}

func (a *asyncReads) callback(r client.FramesResult) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.calls[r.Extra.(int)]++
	if r.Err != nil || contents(r.Frames)[0] != fmt.Sprint(r.Extra) {
		a.bad++
	}
}

func (a *asyncReads) wantOnceEach(t *testing.T, many int) {
	t.Helper()
	testkit.Until(t, "all are called back", func() error {
		a.mu.Lock()
		defer a.mu.Unlock()
		if len(a.calls) != many {
			return fmt.Errorf("%d of %d", len(a.calls), many)
		}
		return nil
	})
	a.mu.Lock()
	defer a.mu.Unlock()
	for n, c := range a.calls {
		if c != 1 {
			t.Errorf("read %d was called back %d times", n, c)
		}
	}
	want(t, "the number of reads without their frame", a.bad, 0)
}

func TestRemovedClusterIsLeftImmediately(t *testing.T) {
	t.Parallel()
	p := planetest.Start(t)
	gone := p.AddCluster(t, "gone", 1)
	p.AddCluster(t, "next", 1)
	p.Write(cam, "tag-a", "gone", "")
	// Retries outlast the context, so only the removal can make the write succeed.
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	db, err := client.Open(ctx, client.Config{Addrs: []string{p.URL}, RetryFor: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	mustPut(t, db, 1, map[string][]byte{"8x8": nil})
	gone.Servers[0].Kill()
	put := make(chan error, 1)
	go func() {
		_, err := db.PutFrame(ctx, frame(2), map[string][]byte{"8x8": []byte("x")}, frames.PutOptions{})
		put <- err
	}()
	p.Write(cam, "tag-a", "next", "")
	p.RemoveCluster("gone")
	if err := <-put; err != nil {
		t.Errorf("PutFrame: %v", err)
	}
	want(t, "the frame", read(t, db, frame(2).Data("8x8")), []string{"x"})
}

func TestCachedRoutesWorkWithoutAgent(t *testing.T) {
	t.Parallel()
	p := planetest.Start(t)
	p.AddCluster(t, "c1", 1)
	p.Write(cam, "tag-a", "c1", "")
	db, err := client.Open(t.Context(), client.Config{Addrs: []string{p.URL}, RetryFor: 200 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	mustPut(t, db, 1, map[string][]byte{"8x8": []byte("x")})
	p.SetDown(true)
	p.Write(cam, "tag-a", "c1", "{}")
	asked := p.SourceRequests()
	testkit.Until(t, "the route is in doubt", func() error {
		want(t, "the frame", read(t, db, frame(1).Data("8x8")), []string{"x"})
		if p.SourceRequests() == asked {
			return errors.New("the agent is not asked")
		}
		return nil
	})
	if _, _, err := db.Cluster(t.Context(), "other"); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("an unknown route: got %v", err)
	}
}
