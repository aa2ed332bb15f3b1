package actors

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/raftstore/state"
)

// namedDriver only tells one driver from another.
type namedDriver struct {
	deploy.StorageDriver
	name string
}

func TestStorageDriverOnKubernetesFollowsTheEngine(t *testing.T) {
	cfg := Config{Storage: Storage{
		Driver: namedDriver{name: "operator"}, External: namedDriver{name: "external"}, InPod: namedDriver{name: "pod"},
	}}

	for _, c := range []struct {
		spec wire.StorageSpec
		want string
	}{
		{wire.StorageSpec{}, "operator"},
		{wire.StorageSpec{Bodies: &wire.Bodies{}}, "operator"},
		{wire.StorageSpec{Bodies: &wire.Bodies{Engine: wire.EngineMariaDB}}, "pod"},
		{wire.StorageSpec{Bodies: &wire.Bodies{}, External: &wire.ExternalStorage{}}, "external"},
	} {
		if got := cfg.storageDriver(&wire.PersistentInstance{StorageSpec: c.spec}).(namedDriver).name; got != c.want {
			t.Errorf("%+v: got %s, want %s", c.spec, got, c.want)
		}
	}

	// The operator's driver would delete a TiDB cluster that another node has taken over.
	if got := cfg.nodeStorageDriver().(namedDriver).name; got != "pod" {
		t.Errorf("got %s for leftovers, want pod", got)
	}
}

func TestLeftoversOfADatabaseInAnAgentsPodAreCleanedUp(t *testing.T) {
	if !(bindings{podDatabases: true}).leavesLeftovers(state.Item{Storage: "corpus"}) {
		t.Error("got no cleanup, want the database to be stopped")
	}
}
