package cache

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/lib/freespace"
	"github.com/framedb/framedb/internal/persistent/objectcache"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
)

// slowInstance has the same bytes under each key, and yields them when released is closed.
type slowInstance struct {
	objects.Backend
	data     []byte
	released chan struct{}
	opens    atomic.Int64
}

func (s *slowInstance) Stat(_ context.Context, key objects.Key) (objects.Info, error) {
	return objects.Info{Key: key, Size: int64(len(s.data)), Sum: objects.SumOf(s.data)}, nil
}

func (s *slowInstance) Open(ctx context.Context, key objects.Key, opts objects.GetOptions) (objects.Object, error) {
	s.opens.Add(1)
	select {
	case <-s.released:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	info, _ := s.Stat(ctx, key)
	return &wholeObject{info: info, left: s.data}, nil
}

type wholeObject struct {
	objects.Object
	info objects.Info
	left []byte
}

func (o *wholeObject) Info() objects.Info { return o.info }
func (o *wholeObject) Checked() bool      { return true }
func (o *wholeObject) Close() error       { return nil }

func (o *wholeObject) Next(context.Context) (data []byte, err error) {
	if o.left == nil {
		return nil, io.EOF
	}
	data, o.left = o.left, nil
	return data, nil
}

func startSlowInstance(t *testing.T, cacheLimit int64) (*Service, *slowInstance, LocalRequest) {
	cache, err := objectcache.Load(objectcache.Config{Dir: t.TempDir(), Limit: cacheLimit, Measure: func() (freespace.Space, error) {
		return freespace.Space{Size: 1 << 40, Free: 1 << 40}, nil
	}})
	if err != nil {
		t.Fatal(err)
	}

	s := New(Config{Buffers: new(buffers.Pool), Cache: cache, View: storetest.New().View})
	t.Cleanup(s.Close)

	instance := &slowInstance{data: bytes.Repeat([]byte("frame"), 40_000), released: make(chan struct{})}
	return s, instance, LocalRequest{ID: "archive", Store: objects.New(instance), Key: "a", Fetch: true}
}

func wantFile(t *testing.T, s *Service, req LocalRequest, want []byte) {
	t.Helper()
	object, err := s.Local(t.Context(), req)
	if object.File == nil {
		t.Errorf("got no file and %v, want one", err)
		return
	}
	defer object.File.Close()

	if got, err := io.ReadAll(object.File); !bytes.Equal(got, want) {
		t.Errorf("got %d bytes and %v, want the object", len(got), err)
	}
}

func (s *slowInstance) wantOpens(t *testing.T, want int64) {
	t.Helper()
	if got := s.opens.Load(); got != want {
		t.Errorf("got %d fetches, want %d", got, want)
	}
}

func TestLocalFetchesOnceForEightReadersOfWhomTheFirstLeaves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, instance, req := startSlowInstance(t, 1<<20)
		var readers sync.WaitGroup

		first, leave := context.WithCancel(t.Context())
		readers.Go(func() { s.Local(first, req) })
		synctest.Wait()
		for range 7 {
			readers.Go(func() { wantFile(t, s, req, instance.data) })
		}
		synctest.Wait()

		leave()
		<-time.After(2 * linger)
		close(instance.released)
		readers.Wait()
		instance.wantOpens(t, 1)
	})
}

func TestLocalFetchGoesOnOnlyWhileAProgramAsks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, instance, req := startSlowInstance(t, 1<<20)
		req.Patience = time.Second

		for range 20 {
			if object, err := s.Local(t.Context(), req); !object.Pending {
				t.Fatalf("got %+v and %v, want a pending file", object, err)
			}
		}
		instance.wantOpens(t, 1)

		<-time.After(2 * linger)
		close(instance.released)
		wantFile(t, s, req, instance.data)
		instance.wantOpens(t, 2)
	})
}

func TestLocalKeepsKeysAndInstancesApartThatShareAChecksum(t *testing.T) {
	t.Parallel()
	s, instance, req := startSlowInstance(t, 1<<20)
	close(instance.released)
	otherKey, otherInstance := req, req
	otherKey.Key, otherInstance.ID = "b", "other"

	for _, r := range []LocalRequest{req, otherKey, otherInstance} {
		if err := s.Prefetch(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	wantFile(t, s, req, instance.data)
	instance.wantOpens(t, 3)

	s.Prune() // the view has neither instance
	if n := s.Objects().Bytes(); n != 0 {
		t.Errorf("got %d bytes of removed instances, want none", n)
	}
}

func TestLocalLeavesAnObjectThatDoesNotFitToAGet(t *testing.T) {
	t.Parallel()
	s, instance, req := startSlowInstance(t, 1000)

	if object, err := s.Local(t.Context(), req); err != nil || object.File != nil || object.Pending || object.Key != "a" {
		t.Errorf("got %+v and %v, want only the object's metadata", object, err)
	}
	instance.wantOpens(t, 0)
}

func TestVerificationIsRememberedUntilTheFileChanges(t *testing.T) {
	t.Parallel()
	s, path, sum := New(Config{Buffers: new(buffers.Pool)}), filepath.Join(t.TempDir(), "body"), objects.SumOf([]byte("right"))
	defer s.Close()

	os.WriteFile(path, []byte("right"), 0o600)
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()

	damages := 0
	verify := func() error { return s.verify(t.Context(), nil, file, sum, func(context.Context) { damages++ }) }
	testkit.Eventually(t, testkit.Holds(func() bool {
		state, _ := stateOf(file, sum)
		return verify() == nil && s.verified.has(state)
	}))

	os.WriteFile(path, []byte("wrong"), 0o600)
	if err := verify(); !errors.Is(err, errWrongFile) || damages != 1 {
		t.Errorf("got %v and %d reports of damage, want a wrong file and one", err, damages)
	}
}

func TestVerifiedFilesTakeBoundedMemory(t *testing.T) {
	t.Parallel()
	var v verified
	inUse := fileState{device: 1}
	v.add(inUse)

	for inode := range uint64(2*generationSize + 10) {
		v.add(fileState{inode: inode})
		if inode%(generationSize/2) == 0 && !v.has(inUse) {
			t.Fatalf("a file in use is forgotten after %d others", inode)
		}
	}
	if n := len(v.young) + len(v.old); n > 2*generationSize {
		t.Errorf("got %d files, want at most %d", n, 2*generationSize)
	}
}
