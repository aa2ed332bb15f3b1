package process_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

func TestStorageKeepsItsIdentityAndIsSetAside(t *testing.T) {
	fx := newFixture(t)
	const identity = "0123456789abcdef"
	spec := storageSpec()
	spec.Bodies, spec.Exclusive = &wire.Bodies{Node: "node-1", Identity: identity}, true

	fx.applyStorage(disk, spec, secret("first"))
	seen := fx.applyStorage(disk, storageSpec(), secret("first"))
	if seen.Data.Bucket != identity || filepath.Base(seen.Data.Place) != string(disk) {
		t.Errorf("got %+v, want the directory of the bucket %s", seen.Data, identity)
	}

	kept, err := fx.SetAsideStorage(fx.ctx, disk)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(kept, "data", wire.DefaultDatabase)); err != nil {
		t.Errorf("got %v, want the database below %s", err, kept)
	}
	if _, err := login(seen, "first").Ask(fx.ctx); err == nil {
		t.Error("got an answer, want the server stopped")
	}
	if left := fx.observeStorage(disk); left != (deploy.Storage{}) {
		t.Errorf("got %+v, want the name to be free", left)
	}

	if again, err := fx.SetAsideStorage(fx.ctx, disk); again != "" || err != nil {
		t.Errorf("a repeated call: got %q and %v, want nothing", again, err)
	}
}
