package fullcopy

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// promoted returns a master that has left the history "former" at offset 1000, and has had no replica since.
func promoted() *Member {
	return &Member{
		Addr: wire.Endpoint{Port: 1}, End: Position{"latest", 5000}, Fork: Position{"former", 1000},
		Sent: "7", Note: Note{Sent: "7"},
	}
}

func follower(port int, end Position) *Member {
	return &Member{Addr: wire.Endpoint{Port: port}, Follows: promoted().Addr, End: end}
}

func TestHeirHasTheLongestLog(t *testing.T) {
	master, longer := promoted(), follower(2, Position{"former", 1200})
	if got := Decide(master, []*Member{master, longer, follower(3, Position{"former", 1100})}, 3); got.Heir != longer {
		t.Errorf("got the heir %+v, want %+v", got.Heir, longer)
	}
}

func TestLoneHeirHasAllThatItsMasterHad(t *testing.T) {
	master, rival := promoted(), follower(2, Position{"other", 2000})
	for fork, isHeir := range map[int64]bool{999: false, 1000: true} {
		rival.Fork = Position{"former", fork}
		if got := Decide(master, []*Member{master, rival}, 3); got.Release || (got.Heir != nil) != isHeir {
			t.Errorf("fork at %d: got %+v, want no release, and an heir: %v", fork, got, isHeir)
		}
	}
}
