package findings

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestMajorityOnEphemeralOrCordonedNodesIsAWarning(t *testing.T) {
	permanent, dead := wire.Member{Voter: true, Alive: true}, wire.Member{Voter: true}
	spot, cordoned := wire.Member{Voter: true, Alive: true, Ephemeral: true}, wire.Member{Voter: true, Alive: true, Cordoned: true}
	reader := wire.Member{Alive: true, Ephemeral: true}

	for desc, c := range map[string]struct {
		members []wire.Member
		want    int
	}{
		"spot nodes without votes": {[]wire.Member{permanent, reader, reader}, 0},
		"a minority":               {[]wire.Member{permanent, permanent, cordoned}, 0},
		"only dead voters":         {[]wire.Member{permanent, dead, dead}, 0},
		"only spot nodes":          {[]wire.Member{spot, spot, spot}, 1},
		"most are cordoned":        {[]wire.Member{permanent, cordoned, cordoned}, 1},
		"one is needed for now":    {[]wire.Member{permanent, dead, spot}, 1},
	} {
		if got := fragileMajority(&wire.Status{Members: c.members}); len(got) != c.want {
			t.Errorf("%s: got %+v, want %d findings", desc, got, c.want)
		}
	}
}
