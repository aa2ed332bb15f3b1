package memory

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestPhaseFollowsObservation(t *testing.T) {
	t.Parallel()
	stopReplica := func(in *Input) { in.Seen.Members[1].stop() }
	for _, c := range []struct {
		name  string
		old   wire.Phase
		setup func(*Input)
		want  wire.Phase
	}{
		{"created and well", wire.PhaseCreating, nil, wire.PhaseReady},
		{"creating until all was well once", wire.PhaseCreating, stopReplica, wire.PhaseCreating},
		{"creating while nothing can be seen", wire.PhaseCreating, func(in *Input) { in.Seen = Observation{Err: errUnobserved} }, wire.PhaseCreating},
		{"ready, then not", wire.PhaseReady, stopReplica, wire.PhaseDegraded},
		{"ready, then unseen", wire.PhaseReady, func(in *Input) { in.Seen = Observation{Err: errUnobserved} }, wire.PhaseDegraded},
		{"well again", wire.PhaseDegraded, nil, wire.PhaseReady},
		{"still not", wire.PhaseDegraded, stopReplica, wire.PhaseDegraded},
		{"being removed", wire.PhaseRemoving, stopReplica, wire.PhaseRemoving},
	} {
		t.Run(c.name, func(t *testing.T) {
			in := healthy(3)
			in.Cluster.Status.Phase = c.old
			if c.setup != nil {
				c.setup(in)
			}
			if got := MakePlan(*in).Report.Status.Phase; got != c.want {
				t.Errorf("phase %s, want %s", got, c.want)
			}
		})
	}
}

func TestReportListsMembers(t *testing.T) {
	t.Parallel()
	in := healthy(4)
	in.Seen.Members[1].Info.Syncing = true
	in.Seen.Members[2].InfoErr = errUnobserved
	in.Seen.Members[3].stop()
	r := MakePlan(*in).Report
	want := []struct {
		role   wire.Role
		health wire.Health
		reason string
	}{
		{wire.RoleMaster, wire.HealthHealthy, ""},
		{wire.RoleReplica, wire.HealthSyncing, "it copies from the master"},
		{wire.RoleUnknown, wire.HealthUnreachable, "could not see"},
		{wire.RoleUnknown, wire.HealthStopped, "killed"},
	}
	for i, row := range r.Instances {
		if row.Role != want[i].role || row.Health != want[i].health || row.Reason != want[i].reason {
			t.Errorf("member %d is %s, %s, %q; want %v", i, row.Role, row.Health, row.Reason, want[i])
		}
	}
	full := wire.Instance{
		ID: "x-redis-node-0", Kind: wire.KindMemory, Cluster: "x", NodeTag: "tag", Node: "node-1", Role: wire.RoleMaster,
		Health: wire.HealthHealthy, Host: "h", Port: 6000, SentinelPort: 7000, Socket: "/s", JoinedMembers: 4,
	}
	if r.Instances[0] != full {
		t.Errorf("row %+v, want %+v", r.Instances[0], full)
	}
	if r.Status.ReadyMembers != 1 || r.Status.Master != "x-redis-node-0" {
		t.Errorf("status %+v", r.Status)
	}
}

func TestUnchangedReportComparesEqual(t *testing.T) {
	t.Parallel()
	in := healthy(3)
	r := MakePlan(*in).Report
	in.Stored = slices.Clone(r.Instances)
	in.Stored[1].ModifyIndex = 77
	if r.Differs(in) {
		t.Error("the same report differs")
	}
	in.Stored[1].Port++
	if !r.Differs(in) {
		t.Error("a member that moved goes unreported")
	}
	in.Stored = r.Instances
	in.Cluster.Status.Reason = "was sick"
	if !r.Differs(in) {
		t.Error("a cluster that is well again goes unreported")
	}
}

func TestFailedObservationKeepsReport(t *testing.T) {
	t.Parallel()
	in := healthy(2)
	in.Stored = MakePlan(*in).Report.Instances
	in.Seen = Observation{Err: errUnobserved}
	r := MakePlan(*in).Report
	if !slices.Equal(r.Instances, in.Stored) || r.Status.Master != "x-redis-node-0" || r.Status.ReadyMembers != 2 {
		t.Errorf("a failed look changed the report: %+v", r)
	}
}

func TestObservedGenerationAdvancesOnceSpecIsApplied(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		setup func(*Input)
		want  uint64
	}{
		{"applied and nothing differs", func(in *Input) { in.Past.Applied = 2 }, 2},
		{"not applied", func(*Input) {}, 1},
		{"a Redis differs", func(in *Input) { in.Past.Applied, in.Cluster.MaxMemory = 2, 1<<20 }, 1},
		{"a Sentinel differs", func(in *Input) { in.Past.Applied, in.Cluster.DownAfter = 2, 1000 }, 1},
		{"a member has not left", func(in *Input) { shrink(in, 2); demoted(in); in.Past.Applied = 2 }, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			in := healthy(3)
			in.Cluster.Generation = 2
			c.setup(in)
			if got := MakePlan(*in).Report.Status.ObservedGeneration; got != c.want {
				t.Errorf("observed generation %d, want %d", got, c.want)
			}
		})
	}
}

func TestFailedStepSetsDegradedReason(t *testing.T) {
	t.Parallel()
	failure := wire.Errorf(wire.CodeUnavailable, "redis-server is not installed")
	r := MakePlan(*healthy(3)).Report
	r.Blame(SentinelReset{Member: "x-redis-node-1"}, errors.New("refused"))
	if want := "could not reset the Sentinel of x-redis-node-1: refused"; r.Status.Reason != want || r.Status.Phase != wire.PhaseDegraded {
		t.Errorf("%s: %q, want degraded: %q", r.Status.Phase, r.Status.Reason, want)
	}
	r.Blame(Apply{}, failure)
	if r.Status.Reason != failure.Message {
		t.Errorf("reason %q, want the driver's", r.Status.Reason)
	}
	r.Blame(ConfigSet{}, errors.New("refused"))
	if r.Status.Reason != failure.Message {
		t.Errorf("reason %q, want the driver's still", r.Status.Reason)
	}
}

func TestReportNamesAMemberThatIsLoading(t *testing.T) {
	for info, want := range map[string]string{
		"loading:1\n":                            "member x-redis-node-0 is loading its data",
		"loading:1\nmaster_sync_in_progress:1\n": "",
	} {
		in := healthy(1)
		in.Seen.Members[0].Info.loading = parseInfo(info, nil).loading

		report := MakePlan(*in).Report
		if got := report.Status.Reason; got != want || strings.Contains(report.Instances[0].Reason, "loading") != (want != "") {
			t.Errorf("%q: got %q and %q, want %q", info, got, report.Instances[0].Reason, want)
		}
	}
}

func TestReportNamesADamageBeforeTheWaitsThatItCauses(t *testing.T) {
	in := healthy(3)
	in.Cluster.Backup = true
	for i := range in.Seen.Members {
		in.Seen.Members[i].Redis.Running, in.Seen.Members[i].Redis.Reason = false, "waits"
	}
	last := &in.Seen.Members[2].Redis
	last.Absent, last.Damaged, last.Reason = true, true, "its backup is damaged"

	const want = "member x-redis-node-2 does not run: its backup is damaged"
	if got := MakePlan(*in).Report.Status.Reason; !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestReportCountsMembersOnceTheyHaveJoined(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name                 string
		phase                wire.Phase
		before, wanted, down int
		want                 int
	}{
		{"a new cluster", wire.PhaseCreating, 0, 5, 4, 1},
		{"new members are missing", wire.PhaseDegraded, 1, 5, 2, 3},
		{"all have joined", wire.PhaseDegraded, 3, 5, 0, 5},
		{"members are down", wire.PhaseDegraded, 5, 5, 4, 5},
		{"the number was never stored", wire.PhaseDegraded, 0, 5, 4, 5},
		{"the cluster shrinks", wire.PhaseReady, 5, 3, 0, 3},
	} {
		in := healthy(5)
		in.Cluster.Status.Phase, in.Cluster.Replicas = c.phase, c.wanted
		in.Stored = []wire.Instance{{JoinedMembers: c.before}}
		for i := range c.down {
			in.Seen.Members[4-i].stop()
		}

		if got := MakePlan(*in).Report.Instances[0].JoinedMembers; got != c.want {
			t.Errorf("%s: got %d joined members, want %d", c.name, got, c.want)
		}
	}
}

func TestShrinkBeginsWhenWritesNeedFewerReplicas(t *testing.T) {
	t.Parallel()
	for joined, want := range map[int]bool{5: false, 1: true} {
		in := healthy(5)
		in.Cluster.Replicas, in.Cluster.Quorum = 1, 1
		in.Stored = []wire.Instance{{JoinedMembers: joined}}

		got := slices.ContainsFunc(MakePlan(*in).Actions, func(a Action) bool {
			apply, isApply := a.(Apply)
			return isApply && apply.Spec.Replicas == 1
		})
		if got != want {
			t.Errorf("with %d joined members: got a removal %v, want %v", joined, got, want)
		}
	}
}
