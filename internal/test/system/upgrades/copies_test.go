package upgrades

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// copiesPatience covers a cold start that waits a minute for its last member, on a busy machine.
const copiesPatience = 5 * time.Minute

func TestThreeCopiesOpenAfterTheirAgentsStopInTurn(t *testing.T) {
	t.Parallel()
	s := startWithCopies(t)

	// The copy of the node that stops first lacks the last puts.
	s.Agents[2].MustStop()
	s.putObjects("corpus", "last/")

	s.Upgrade()
	s.wantCopies("first/", "last/")
}

func TestThreeCopiesOpenAfterAllAreKilledAtOnce(t *testing.T) {
	t.Parallel()
	s := startWithCopies(t)

	for _, a := range s.Agents {
		a.Kill()
	}
	for _, a := range s.Agents {
		a.KillServers()
	}

	s.Upgrade()
	s.wantCopies("first/")
}

// startWithCopies lets the latest release fill a bucket with three copies of its database and its files.
func startWithCopies(t *testing.T) *site {
	s := newSite(t, agenttest.LatestFormat, 3)
	s.Env = append(s.Env, "FRAMEDB_NODE_TAG=site")
	s.StartReady()

	s.first.Framedb("bucket create corpus --node-tag site --copies 3 --wait 5m", 0)
	s.awaitCopies()
	s.putObjects("corpus", "first/")
	return s
}

func (s *site) awaitCopies() {
	s.T.Helper()
	s.must(testkit.TryEvery(200*time.Millisecond, copiesPatience, func() error {
		var p wire.PersistentInstance
		err := s.first.Ask(http.MethodGet, "/v1/storage/corpus", "", &p)
		if err == nil && (p.Status.Phase != wire.PhaseReady || p.Status.CompleteCopies != 3) {
			err = fmt.Errorf("got %+v with the members %+v, want three complete copies", p.Status, p.Members)
		}
		return err
	}))
}

// wantCopies reads the folders with all nodes, and again without the first.
func (s *site) wantCopies(folders ...string) {
	s.T.Helper()
	s.awaitFormat(s.Agents...)
	s.putObjects("corpus", "later/") // until a put succeeds, the status may be from before the stop
	s.awaitCopies()

	folders = append(folders, "later/")
	for _, folder := range folders {
		s.wantObjects("corpus", folder)
	}

	s.first.KillServers()
	s.first = s.Agents[2]
	for _, folder := range folders {
		s.wantObjects("corpus", folder)
	}
}
