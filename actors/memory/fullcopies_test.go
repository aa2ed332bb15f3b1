package memory

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/actors/memory/fullcopy"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// promotedAt returns a cluster of three whose member 0 was promoted at offset 1000, and has had no replica since.
// Member 1 has that many bytes of the former history and waits for a copy. Member 2 is dead.
func promotedAt(offset int64) *Input {
	in := healthy(3)
	for i := range in.Seen.Members {
		m := &in.Seen.Members[i]
		m.Info.Origin.ReplID, m.Info.LinkUp, m.Info.sentToReplicas = "former", false, "7"
		m.Info.note = fullcopy.Note{Sent: "7"}
		m.Info.Settings.Others = wire.RedisSettings{copyDelayName: heldDelay}
		in.Stored = append(in.Stored, wire.Instance{ID: m.ID, JoinedMembers: 3})
	}

	master := &in.Seen.Members[0].Info
	master.Origin = Origin{ReplID: "latest", FormerReplID: "former"}
	master.firstOwnOffset, master.Offset, master.Online, master.awaitedCopies = 1001, 5000, 0, 1
	in.Seen.Members[1].Info.Offset = offset
	in.Seen.Members[2].stop()
	return in
}

func TestCopyGuardPlans(t *testing.T) {
	t.Parallel()
	release, hold := map[string]string{copyDelayName: "0"}, map[string]string{copyDelayName: heldDelay}

	for name, c := range map[string]struct {
		offset int64
		change func(master, follower *Info)
		want   map[int]map[string]string
		heir   bool
	}{
		"a covered follower": {offset: 1000, want: map[int]map[string]string{0: release}},
		"an empty follower": {
			offset: neverSynced, change: func(_, follower *Info) { follower.Origin.ReplID = "random" },
			want: map[int]map[string]string{0: release},
		},
		"a follower that is ahead": {offset: 1001, want: map[int]map[string]string{1: {priorityName: "7"}}, heir: true},
		"a master that has had a replica": {
			offset: 1001, change: func(master, _ *Info) { master.sentToReplicas = "8" },
		},
		"a Redis that does not count": {
			offset: 1001, change: func(master, _ *Info) { master.sentToReplicas, master.note.Sent = "", "" },
		},
		"after the copy": {
			offset: 1000, change: func(master, follower *Info) {
				master.awaitedCopies, master.Settings.Others[copyDelayName] = 0, "0"
				follower.LinkUp, follower.Settings.Priority = true, heirPriority
			},
			want: map[int]map[string]string{0: hold, 1: {priorityName: "100"}},
		},
		"a copy from a replica": {
			offset: 1000, change: func(master, follower *Info) {
				master.awaitedCopies, follower.awaitedCopies, follower.LinkUp = 0, 1, true
			},
			want: map[int]map[string]string{1: release},
		},
	} {
		in := promotedAt(c.offset)
		if c.change != nil {
			c.change(&in.Seen.Members[0].Info, &in.Seen.Members[1].Info)
		}

		plan := planCopies(&in.Seen, 3)
		got := map[int]map[string]string{}
		for _, set := range plan.settings {
			got[in.Seen.memberAt(set.Redis).Ordinal] = set.Options
		}
		if !maps.EqualFunc(got, c.want, maps.Equal) || (plan.heir != nil) != c.heir {
			t.Errorf("%s: got %v and the heir %v, want %v and an heir: %v", name, got, plan.heir, c.want, c.heir)
		}
	}
}

func TestHoldIsLiftedBelowThreeMembers(t *testing.T) {
	t.Parallel()
	for joined, want := range map[int]bool{2: true, 3: false} {
		in := promotedAt(1000)
		in.Stored[0].JoinedMembers = joined

		got := slices.ContainsFunc(MakePlan(*in).Actions, func(a Action) bool {
			set, ok := a.(ConfigSet)
			return ok && set.Options[copyDelayName] == "0"
		})
		if got != want {
			t.Errorf("%d members: got the hold lifted: %v, want %v", joined, got, want)
		}
	}
}

func TestReportNamesAFailBack(t *testing.T) {
	t.Parallel()
	const want = "writes of x-redis-node-1, which is about to replace it"
	if got := MakePlan(*promotedAt(1001)).Report.Status.Reason; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFailBackWaitsForCalmSentinels(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func([]sentinel.Report)
		want   wire.Endpoint
	}{
		"calm":                   {func([]sentinel.Report) {}, sentinelAt(0)},
		"one is silent":          {func(r []sentinel.Report) { r[0].Err = errUnobserved }, sentinelAt(1)},
		"one would pick another": {func(r []sentinel.Report) { r[0].Replicas[0].Down = true }, sentinelAt(1)},
		"most are silent":        {func(r []sentinel.Report) { r[0].Err, r[1].Err = errUnobserved, errUnobserved }, wire.Endpoint{}},
		"a failover":             {func(r []sentinel.Report) { r[2].Flags = "master,failover_in_progress" }, wire.Endpoint{}},
		"another epoch":          {func(r []sentinel.Report) { r[2].Epoch++ }, wire.Endpoint{}},
		"another master":         {func(r []sentinel.Report) { r[2].Master = redisAt(2) }, wire.Endpoint{}},
	} {
		seen := &healthy(3).Seen
		seen.Members[1].Info.Settings.Priority = heirPriority
		seen.introduce()
		reports := seen.reports()
		c.change(reports)

		var got wire.Endpoint
		if leader := failBackLeader(reports, redisAt(0), redisAt(1), 3); leader != nil {
			got = leader.Sentinel
		}
		if got != c.want {
			t.Errorf("%s: got the Sentinel %v, want %v", name, got, c.want)
		}
	}
}

func TestEachOwnerHasALiveSuccessor(t *testing.T) {
	t.Parallel()
	nodes := []*wire.Node{{Name: "a"}, {Name: "b"}, {Name: "c"}, {Name: "d"}}
	alive := map[wire.NodeName]bool{"a": true, "b": true, "c": true}

	for self, want := range map[wire.NodeName][]wire.NodeName{"a": {"d", "c"}, "b": {"a"}, "unregistered": nil} {
		if got := predecessors(nodes, self, alive); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", self, got, want)
		}
	}
}

func TestNoteIsKeptInRedis(t *testing.T) {
	t.Parallel()
	server, conns := redistest.Start(t), NewConns(redistest.Password)
	defer conns.Close()

	fork := fullcopy.Position{ID: strings.Repeat("a", 40), Offset: 1 << 60}
	notes := []fullcopy.Note{{}, {Sent: "7", Unconfirmed: "b", Stake: fork, Lineage: fullcopy.Lineage{"b": fork}}, {Sent: "8", Lineage: fullcopy.Lineage{}}}
	for i, want := range notes {
		if i > 0 {
			if err := conns.setNote(t.Context(), setNote{redis: server.Endpoint, note: want}); err != nil {
				t.Fatal(err)
			}
		}

		got, err := conns.query(t.Context(), server.Endpoint, []string{copyDelayName})
		if err != nil || !reflect.DeepEqual(got.note, want) || got.sentToReplicas != "0" {
			t.Errorf("got %+v, %v, want the note %+v and 0 sent bytes", got, err, want)
		}
	}
}
