package redisstore_test

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// cluster is a store on the master that frames.Cluster finds.
func cluster(t *testing.T, servers *redistest.Cluster) *objects.Store {
	c := frames.New(frames.Config{Password: redistest.Password}, "c1", servers.Members("c1"))
	t.Cleanup(func() { c.Close() })
	return objects.New(redisstore.New(redisstore.Config{Master: c, PartSize: partSize}))
}

// TestObjectsSurviveRedisRestart: Redis comes back at its address, with its data, between two calls
// and in the middle of an upload and of a download. No call notices.
func TestObjectsSurviveRedisRestart(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	servers := redistest.StartCluster(t, 1, "--appendonly", "yes", "--appendfsync", "always")
	store := cluster(t, servers)
	restart := readerFunc(func() {
		servers.Servers[0].Kill()
		servers.Servers[0].Restart()
	})
	for _, n := range []int64{1 << 10, partSize - 1, partSize + redisstore.BlockSize + 1} {
		data := random(n)
		body := io.MultiReader(bytes.NewReader(data[:n-1]), restart, bytes.NewReader(data[n-1:]))
		if _, err := store.Put(t.Context(), "o", body, objects.PutOptions{}); err != nil {
			t.Fatalf("put %d bytes: %v", n, err)
		}
		restart.Read(nil)
		r, err := store.Get(t.Context(), "o", objects.GetOptions{})
		if err != nil {
			t.Fatalf("get %d bytes: %v", n, err)
		}
		got := make([]byte, n)
		if _, err := io.ReadFull(r, got[:n/2]); err != nil {
			t.Fatal(err)
		}
		restart.Read(nil)
		if _, err := io.ReadFull(r, got[n/2:]); err != nil || !bytes.Equal(got, data) {
			t.Errorf("the rest of %d bytes: %v", n, err)
		}
		r.Close()
		restart.Read(nil)
		if page, err := store.List(t.Context(), objects.ListOptions{}); err != nil || len(page.Objects) != 1 {
			t.Errorf("list: %+v, %v", page, err)
		}
		restart.Read(nil)
		if err := store.Delete(t.Context(), "o", objects.Condition{}); err != nil {
			t.Errorf("delete: %v", err)
		}
		if _, err := store.Stat(t.Context(), "o"); !errors.Is(err, wire.ErrNotFound) {
			t.Errorf("stat of what was deleted: %v", err)
		}
	}
}
