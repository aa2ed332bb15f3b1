package process_test

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// The former password works until it is removed, and the new one as soon as it is set.
func TestStoragePasswordChangesUnderLoad(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	seen := fx.applyStorage(disk, storageSpec(), secret("first"))
	fx.put(login(seen, "first"), "k", "v")
	pid := fx.storagePID(disk)

	var logins sync.RWMutex // held for reading during a login
	reported := "first"     // the password that applications have; guarded by logins
	var connected atomic.Int64
	stop := make(chan struct{})
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				logins.RLock()
				server := login(seen, reported)
				_, err := server.Ask(fx.ctx)
				logins.RUnlock()
				if err != nil {
					t.Errorf("with the password %q: %v", server.Password, err)
					return
				}
				connected.Add(1)
			}
		})
	}
	more := func() {
		t.Helper()
		from := connected.Load()
		fx.eventually(func() error {
			if connected.Load() < from+20 && !t.Failed() {
				return errors.New("too few connections")
			}
			return nil
		})
	}
	more()
	fx.applyStorage(disk, storageSpec(), deploy.StoragePassword{Password: "second's 'quotes\\", Former: "first", Changing: true})
	more()
	logins.Lock()
	reported = "second's 'quotes\\"
	logins.Unlock()
	more()
	fx.applyStorage(disk, storageSpec(), secret("second's 'quotes\\"))
	more()
	close(stop)
	all.Wait()
	if _, err := login(seen, "first").Ask(fx.ctx); !errors.Is(err, wire.ErrForbidden) {
		t.Errorf("the former password: %v, want ErrForbidden", err)
	}
	if fx.storagePID(disk) != pid {
		t.Error("the server was restarted")
	}
	fx.expect(login(seen, "second's 'quotes\\"), "k", "v")
}

// Apply sets the password, whichever one the database has and whether or not it runs.
func TestStoragePasswordIsReconciled(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t)
	seen := fx.applyStorage(disk, storageSpec(), secret("first"))
	fx.put(login(seen, "first"), "k", "v")
	expectAccepted := func(p string) {
		t.Helper()
		fx.expect(login(seen, p), "k", "v")
	}

	fx.killStorage(disk)
	fx.applyStorage(disk, storageSpec(), deploy.StoragePassword{Password: "second", Former: "first", Changing: true})
	expectAccepted("second")
	expectAccepted("first")

	// The database has a password that the driver does not know.
	by := sqlstore.Passwords{Password: "by hand"}
	if err := login(seen, "second").SetPassword(fx.ctx, by); err != nil {
		t.Fatal(err)
	}
	fx.applyStorage(disk, storageSpec(), deploy.StoragePassword{Password: "third", Former: "first", Changing: true})
	expectAccepted("third")
	if _, err := login(seen, "by hand").Ask(fx.ctx); !errors.Is(err, wire.ErrForbidden) {
		t.Errorf("the password that was set by hand: %v, want ErrForbidden", err)
	}

	// The empty one is the deployment's.
	fx.applyStorage(disk, storageSpec(), deploy.StoragePassword{Former: "third", Changing: true})
	expectAccepted(password)
}
