package health

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

func TestOneFullMemberLimitsPutsOnlyByItsLastRoom(t *testing.T) {
	const minFree = 100
	for name, c := range map[string]struct {
		free     map[wire.NodeName]int64 // a is active
		wantNode wire.NodeName
		wantRoom int64
	}{
		"all have room":          {map[wire.NodeName]int64{"a": 900, "b": 800, "c": 790}, "b", 700},
		"a standby is full":      {map[wire.NodeName]int64{"a": 900, "b": 800, "c": 90}, "c", 40},
		"the active one is full": {map[wire.NodeName]int64{"a": 90, "b": 800, "c": 700}, "a", 40},
		"its database is full":   {map[wire.NodeName]int64{"a": 900, "b": 800, "c": 50}, "c", 0},
		"two are full":           {map[wire.NodeName]int64{"a": 900, "b": 100, "c": 100}, "c", 0},
		"one is full, one down":  {map[wire.NodeName]int64{"a": 900, "b": 100}, "b", 0},
	} {
		monitor := SpaceMonitor{Node: "a", RoomOn: func(node wire.NodeName) (MemberRoom, bool) {
			return MemberRoom{Bytes: max(c.free[node]-minFree, 0), Last: max(c.free[node]-minFree/2, 0)}, true
		}}
		p := &wire.PersistentInstance{}
		for _, node := range []wire.NodeName{"a", "b", "c"} {
			p.Members = append(p.Members, wire.StorageMember{Node: node, Synced: c.free[node] > 0})
		}

		got := limitingDisk(monitor.memberDisks(p, sqlstore.Disk{Free: c.free["a"], MinFree: minFree}))
		if got.node != c.wantNode || got.room() != c.wantRoom {
			t.Errorf("%s: got %d bytes on %s, want %d on %s", name, got.room(), got.node, c.wantRoom, c.wantNode)
		}
	}
}
