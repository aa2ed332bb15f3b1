package actors

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestRemovalOfANodeEndsTheWaitOfItsCluster(t *testing.T) {
	t.Parallel()
	in := ownersOf("", "-n1:a n2:a")
	in.items = []item{bindings{clusters: true}.cluster(cluster("x", wire.PhaseReady, "n1"))}

	got, err := planGiveUp(in, "n1")
	if err != nil || len(got) != 1 || got[0].Owner != "n2" {
		t.Errorf("got %+v and %v, want the new owner n2", got, err)
	}
}
