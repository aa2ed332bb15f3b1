package groups

import (
	"testing"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

func TestSequenceHoldsBackWhileAStageDrainsItsFormerCluster(t *testing.T) {
	cluster := frames.New(frames.Config{}, "new", nil)
	defer cluster.Close()
	empty := []backlog{{Backlog: groupstore.Backlog{Held: true, HeldMS: 2 * staleMappingWindow.Milliseconds(), LastStay: 7}, cluster: cluster}}
	for fed, want := range map[bool]int{true: 0, false: 1} {
		if steps, _ := sequence(&wire.Mapping{Cluster: "new"}, empty, empty, fed); len(steps) != want {
			t.Errorf("fed %t: got %+v, want %d steps", fed, steps, want)
		}
	}
}
