package cluster

import (
	"strings"
	"testing"
	"time"
)

func TestMetaRoundTrips(t *testing.T) {
	longest := strings.Repeat("h", 253)
	for _, m := range []Meta{
		{},
		{API: "10.0.0.1:5000", Raft: "10.0.0.1:7000", Version: "v1.2.3-4-g0123456"},
		{API: "10.0.0.1:5000", Raft: "10.0.0.2:7000"},
		{API: "[fd00::1]:5000", Raft: "[fd00::1]:7000"},
		{Raft: "10.0.0.1:7000"},
		{API: longest + ":65535", Raft: longest + ":65534", Version: "v1.2.3-4-g0123456"},
	} {
		b, err := m.encode()
		if err != nil {
			t.Errorf("%+v: %v", m, err)
			continue
		}
		if back := decodeMeta(b); back != m {
			t.Errorf("%+v came back as %+v", m, back)
		}
	}
}

func TestMetaWithANewRoomReachesTheOthers(t *testing.T) {
	a := open(t, config("a"))
	b := open(t, config("b", a.Addr()))
	eventually(t, b, time.Minute, "both are members", func(members []Member) bool { return len(members) == 2 })

	a.SetRoom(7, 9, 8)
	want := config("a").Meta
	want.RoomMiB, want.FilesRoomMiB, want.LastRoomMiB = 7, 9, 8
	for _, c := range []*Cluster{a, b} {
		eventually(t, c, time.Minute, "a has its new room", func(members []Member) bool { return members[0].Meta == want })
	}
}
