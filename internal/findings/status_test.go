package findings

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestStatusAdvisesToStartADeadOwner(t *testing.T) {
	var c wire.Cluster
	c.Status.Owner = "n2"
	c.Status.Phase = wire.PhaseDegraded

	for alive, want := range map[bool]string{true: "Read the log of the agent on node n2.", false: StartNode("n2")} {
		s := wire.Status{Node: "n1", Members: []wire.Member{{Name: "n2", Alive: alive}}}
		s.Clusters = append(s.Clusters, c)

		if got := storedFindings(&s); len(got) != 1 || got[0].Remedy != want {
			t.Errorf("got %+v, want the remedy %q", got, want)
		}
	}
}
