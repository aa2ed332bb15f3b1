package groups

import (
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// awaitNextCheck waits until the consumer begins another check of the order, so all earlier ones have ended.
func awaitNextCheck(t *testing.T, c *Consumer) {
	t.Helper()
	c.moves.wake()
	testkit.Until(t, "the next check of the order", testkit.Holds(func() bool { return len(c.moves.due) == 0 }))
}

func TestMoveAsksNoClusterThatIsDeadOrUninvolved(t *testing.T) {
	t.Parallel()
	f := newImpatientFleet(t, 3)
	c := f[0].joinUntilEnd(recorder("cam-2a"))

	f[1].must(f[1].rdb.HSet(t.Context(), "framedb:group:g", "ending", 1).Err()) // Redis refuses the renewals
	testkit.Until(t, "the cluster is down", testkit.Holds(func() bool { return c.downClusters()["c2"] }))

	// A check that began before the cluster was down has asked it, and would wait for it until the timeout.
	awaitNextCheck(t, c)
	defer f[1].stall()()
	defer f[2].stall()()

	f[0].request(state.ReassignSource{Source: "cam-2a", NodeTag: "t1", Cluster: "c1", Restarted: true})
	testkit.Until(t, "the consumer follows", testkit.Holds(func() bool { return len(c.joinedClusters()) == 2 }))
	f[0].put("cam-2a", 1)
	f[0].wantPassed(c, "1 restarted")
}

func TestOpenStopsWaitingForADeadClusterThatItsSourceHasLeft(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 2, 1)
	f[0].clusterTimeout = time.Millisecond
	defer f[1].stall()()

	in := recorder("cam-2a")
	in.Consumer = rand.Text()
	opened := make(chan error, 1)
	go func() {
		_, _, err := f[0].Open(t.Context(), in)
		opened <- err
	}()
	testkit.Until(t, "the consumer joins", testkit.Holds(func() bool {
		f[0].Hub.mu.Lock()
		defer f[0].Hub.mu.Unlock()
		return len(f[0].listeners) == 1
	}))

	f[0].request(state.ReassignSource{Source: "cam-2a", NodeTag: "t1", Cluster: "c1", Restarted: true})
	if err := <-opened; !errors.Is(err, wire.ErrUnavailable) || !strings.Contains(err.Error(), "cam-2a is now on cluster c1") {
		t.Errorf("got %v, want %v because of the move", err, wire.ErrUnavailable)
	}
}
