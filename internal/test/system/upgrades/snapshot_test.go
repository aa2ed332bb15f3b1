package upgrades

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// snapshotSubjects are those that need a table of Raft.
var snapshotSubjects = []subject{
	{"clusters", 1, storeClusters},
	{"frames", 1, storeFrames},
	{"permanent group", 2, storePermanentGroup},
	{"stages", 4, storeStages},
	{"bucket", 6, storeBucket},
	{"link", 7, storeLink},
	{"snapshot", 1, storeSnapshot},
}

// In the other tests, the release leaves only a log.
func TestSnapshotOpens(t *testing.T) {
	eachFormat(t, 1, func(t *testing.T, format int) {
		s := newSite(t, format, 1)
		s.first.Env = []string{"FRAMEDB_NODE_TAG=kept,rebooted"}
		s.StartReady()
		read := s.store(snapshotSubjects)

		s.Upgrade()
		s.awaitFormat(s.first)
		read()
	})
}

// storeSnapshot lets the log grow by more than the 32 MiB after which each release writes a snapshot.
func storeSnapshot(s *site) (read func()) {
	const changes, path = 600, "/v1/sources/ballast"
	note := func(n int) string { return fmt.Sprintf(`{"note":"%d %s"}`, n, strings.Repeat("x", 60_000)) }

	s.change("source map ballast --node-tag kept")
	for n := 1; n <= changes; n++ {
		s.must(s.first.Ask(http.MethodPatch, path+"/mappings/kept", `{"metadata":`+note(n)+`}`, new(any)))
	}

	testkit.Until(s.T, "the release has written a snapshot", testkit.Holds(func() bool {
		found, _ := filepath.Glob(filepath.Join(s.first.Dir, "raft", "snapshots", "*[0-9]", "state.bin"))
		return len(found) > 0
	}))

	return func() {
		var source wire.SourceRoutes
		s.must(s.first.Ask(http.MethodGet, path, "", &source))
		if len(source.Routes) != 1 || string(source.Routes[0].Metadata) != note(changes) {
			s.T.Errorf("got %d mappings, want one with the last change, which only the log after the snapshot has", len(source.Routes))
		}
	}
}
