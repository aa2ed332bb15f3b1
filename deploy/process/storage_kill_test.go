package process_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// TestStorageDriverRecoversFromKillAtAnyPoint kills the program of a driver at many moments
// of an ApplyStorage and of a RemoveStorage.
func TestStorageDriverRecoversFromKillAtAnyPoint(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t, func(c *process.Config) { c.DieWithParent = false })
	for i := range 8 {
		after := time.Duration(i) * 300 * time.Millisecond
		fx.killedDuring("apply storage", after)
		fx.open()
		server := login(fx.applyStorage(disk, storageSpec(), secret("first")), "first")
		if n := len(fx.processes()); n != 1 {
			t.Fatalf("killed after %v: %d processes, want 1", after, n)
		}
		fx.put(server, "k", "v")
		fx.killedDuring("remove storage", after/10)
		fx.open()
		if err := fx.RemoveStorage(fx.ctx, disk); err != nil {
			t.Fatal(err)
		}
		left, err := os.ReadDir(filepath.Join(fx.cfg.Dir, ".storage"))
		if n := len(fx.processes()); n != 0 || len(left) != 0 || err != nil {
			t.Fatalf("killed after %v: %d processes, %v, %v are left", after/10, n, left, err)
		}
	}
}

// TestStorageLosesNothing kills the database at many points, including right after its
// first start.
func TestStorageLosesNothing(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	var kept []objects.Key
	for i := 0; i < 10 || len(kept) == 0; i++ {
		server := login(fx.applyStorage(disk, storageSpec(), secret("first")), "first")
		acknowledged := make(chan []objects.Key, 1)
		ctx, stop := context.WithCancel(fx.ctx)
		go func() { acknowledged <- putUntilItFails(ctx, server, fmt.Sprintf("%d-", i)) }()
		<-time.After(time.Duration(i) * 25 * time.Millisecond)
		if err := syscall.Kill(fx.storagePID(disk), syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		stop() // a put waits for a database that is away
		kept = append(kept, <-acknowledged...)
		fx.eventually(func() error {
			if fx.observeStorage(disk).Running {
				return fmt.Errorf("it is still reported to run")
			}
			return nil
		})
	}
	store := fx.store(login(fx.applyStorage(disk, storageSpec(), secret("first")), "first"))
	for _, key := range kept {
		r, err := store.Get(fx.ctx, key, objects.GetOptions{})
		if err != nil {
			t.Fatalf("%s was acknowledged: %v", key, err)
		}
		if got, err := io.ReadAll(r); err != nil || string(got) != string(key) {
			t.Errorf("%s is %q, %v", key, got, err)
		}
		r.Close()
	}
	t.Logf("%d objects were acknowledged and are there", len(kept))
}

func putUntilItFails(ctx context.Context, s sqlstore.Server, prefix string) (kept []objects.Key) {
	backend, err := sqlstore.OpenServer(ctx, s, sqlstore.Config{PoolSize: 1})
	if err != nil {
		return nil
	}
	defer backend.Close()
	for i := 0; ; i++ {
		key := objects.Key(fmt.Sprintf("%s%d", prefix, i))
		if _, err := objects.New(backend).Put(ctx, key, strings.NewReader(string(key)), objects.PutOptions{}); err != nil {
			return kept
		}
		kept = append(kept, key)
	}
}
