package findings

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestSharedDatabaseIsReportedOnce(t *testing.T) {
	on := func(id wire.FrameDBID, address, database string) wire.PersistentInstance {
		external := &wire.ExternalStorage{Address: address, Database: database}
		return wire.PersistentInstance{ID: id, StorageSpec: wire.StorageSpec{External: external}}
	}
	status := wire.Status{Leader: "n1", Storage: []wire.PersistentInstance{
		on("production", "db:1", "framedb"), on("own", "db:1", "own"), on("far", "db:2", "framedb"), on("staging", "db:1", "framedb"),
	}}

	const want = "production and staging share the database framedb on db:1"
	if got := OfStatus(&status, nil); len(got) != 1 || !strings.Contains(got[0].What, want) {
		t.Errorf("got %+v, want only %q", got, want)
	}
}
