package memory

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/newest"
)

// backedUp returns a healthy cluster of three with backup, in which each member has the stamp.
func backedUp(stamp uint64) *Input {
	in := healthy(3)
	in.Cluster.Backup, in.Cluster.Status.Stamp = true, stamp
	for i := range in.Seen.Members {
		m := &in.Seen.Members[i]
		m.Info.Settings.AppendOnly, m.Info.Origin.RunID, m.stamp = true, fmt.Sprint("run-", i), deploy.Stamp{Number: stamp}
	}
	return in
}

// stampFor runs a round each second, and returns the master's stamp. The stamps reach the first members.
func stampFor(s *stamper, in *Input, seconds, reached int) uint64 {
	for range seconds {
		in.Now = in.Now.Add(time.Second)
		master, stamp := s.review(in, &in.Cluster.Status)
		if master == nil {
			continue
		}

		s.wrote(stamp)
		master.Info.changes++
		for i := range reached {
			in.Seen.Members[i].stamp = stamp
		}
	}
	return in.Seen.Members[0].stamp.Number
}

func TestStampsFollowChangesAndThenRest(t *testing.T) {
	s, in := new(stamper), backedUp(0)
	for i, step := range []struct {
		changes          int64
		seconds, reached int
		stamp, noted     uint64
	}{
		{0, 2, 3, 1, 1},
		{0, 10, 3, 3, 3},
		{5, 10, 2, 6, 3}, // too early for another note
		{0, 600, 3, 6, 6},
		{1, 600, 1, 7, 6}, // no majority gets stamp 7
	} {
		in.Seen.Members[0].Info.changes += step.changes
		if got := stampFor(s, in, step.seconds, step.reached); got != step.stamp || in.Cluster.Status.Stamp != step.noted {
			t.Errorf("step %d: got stamp %d and note %d, want %d and %d", i, got, in.Cluster.Status.Stamp, step.stamp, step.noted)
		}
	}
}

func TestStampsShowALoss(t *testing.T) {
	nextEra := newest.Record{}.NextEra()
	for name, c := range map[string]struct {
		runID  string
		stamp  uint64
		cause  wire.LossCause
		newEra bool
	}{
		"a power cut":          {"new", 11, "", false},
		"older disks":          {"new", 10, wire.LossOlderData, true},
		"disks without stamps": {"new", 0, wire.LossOlderData, true},
		"FUNCTION FLUSH":       {"run-0", 0, "", true},
		"a newer backup":       {"new", 16, wire.LossOutdatedMaster, false},
	} {
		s, in := new(stamper), backedUp(10)
		stampFor(s, in, 10, 3) // up to 13

		in.Seen = backedUp(c.stamp).Seen
		in.Seen.Members[0].Info.Origin.RunID = c.runID
		stamp := stampFor(s, in, 10, 3)
		if got := in.Cluster.Status.PartialLoss.Cause; got != c.cause || (stamp > nextEra) != c.newEra {
			t.Errorf("%s: got %q and stamp %d, want %q and a new era: %v", name, got, stamp, c.cause, c.newEra)
		}
	}
}

func TestStampsShowNoLossIfTheOutdatedMasterRefusedWrites(t *testing.T) {
	s, in := new(stamper), backedUp(10)
	in.Seen.Members[0].Info.Online = 0
	in.Seen.Members[1].stop()
	in.Seen.Members[2].stop()
	stampFor(s, in, 1, 1)

	in.Seen = backedUp(20).Seen
	promote(in, 1)
	stampFor(s, in, 1, 3)
	if got := in.Cluster.Status.PartialLoss.Cause; got != "" {
		t.Errorf("got the loss %q, want none", got)
	}
}

func TestStampsDoNotReportATotalLossAgainAsPartial(t *testing.T) {
	s, in := &stamper{emptied: "run-0"}, backedUp(0)
	in.Cluster.Status.Stamp = 10
	nextEra := newest.Record{}.NextEra()

	stampFor(s, in, 1, 3)
	if got := in.Cluster.Status; got.PartialLoss.Cause != "" || got.Stamp != nextEra {
		t.Errorf("got the loss %q and the note %d, want no loss and %d", got.PartialLoss.Cause, got.Stamp, nextEra)
	}
}

func TestStampsPauseDuringAFailover(t *testing.T) {
	for flags, want := range map[string]uint64{"master": 13, "master,failover_in_progress": 10} {
		in := backedUp(10)
		in.Seen.Members[1].Says.Flags = flags
		if got := stampFor(new(stamper), in, 10, 3); got != want {
			t.Errorf("with the flags %q: got stamp %d, want %d", flags, got, want)
		}
	}
}

func plans[A Action](in *Input) bool {
	return slices.ContainsFunc(MakePlan(*in).Actions, func(a Action) bool {
		_, ok := a.(A)
		return ok
	})
}

func TestFailoverIsNotForcedToAnOutdatedReplica(t *testing.T) {
	for noted, want := range map[uint64]bool{12: true, 13: false} {
		in := backedUp(10)
		in.Cluster.Status.Stamp = noted
		killMaster(in)
		if got := plans[Failover](in); got != want {
			t.Errorf("with the note %d: got a failover: %v, want %v", noted, got, want)
		}
	}
}

func TestStalemateEndsOnlyIfAllBackupsAreThere(t *testing.T) {
	for name, change := range map[string]func(*Input){
		"":                     func(*Input) {},
		"too early":            func(in *Input) { in.Now = in.Now.Add(-time.Second) },
		"no backup":            func(in *Input) { in.Cluster.Backup = false },
		"an absent master":     func(in *Input) { in.Seen.Members[0].Redis.Absent = true },
		"an unfinished backup": func(in *Input) { in.Seen.Members[1].lacksBackup = true },
		"a silent replica":     func(in *Input) { in.Seen.Members[1].InfoErr = errUnobserved },
		"a promoted replica":   func(in *Input) { in.Seen.Members[1].Info.Role = wire.RoleMaster },
	} {
		in := backedUp(10)
		killMaster(in)
		in.Past.stalemateSince = MakePlan(*in).stalemateSince
		in.Now = in.Now.Add(stalemateAfter)

		change(in)
		if got, want := plans[shutDown](in), name == ""; got != want {
			t.Errorf("%q: got a restart: %v, want %v", name, got, want)
		}
	}
}

func TestForceIsStoredBeforeAReplicaIsPromoted(t *testing.T) {
	in := backedUp(10)
	in.Handover = &Handover{To: "x-redis-node-1", force: true}
	if got := MakePlan(*in).Report.Status; got.ForcedMaster != "" || got.PartialLoss.Cause != "" {
		t.Errorf("got %+v beside a master, want an ordinary hand-over", got)
	}

	killMaster(in)
	if plans[forcePromotion](in) || plans[Apply](in) {
		t.Error("got an action in the first round, want only the status")
	}
	in.Cluster.Status = MakePlan(*in).Report.Status
	if !plans[forcePromotion](in) || !plans[Apply](in) {
		t.Errorf("got %v, want the promotion and an Apply", MakePlan(*in).Actions)
	}

	in.Seen.Members[0].Redis.Absent = true
	in.Handover.To = "x-redis-node-0"
	if MakePlan(*in).Handover.Err == nil {
		t.Error("got an absent member as the choice, want a refusal")
	}
}

func TestForceToTheRunningMasterIsALossOnlyIfItsDataIsOlder(t *testing.T) {
	for noted, want := range map[uint64]wire.LossCause{12: "", 13: wire.LossForced} {
		in := backedUp(10)
		in.Cluster.Status.Stamp = noted
		in.Handover = &Handover{To: "x-redis-node-0", force: true}
		if got := MakePlan(*in).Report.Status.PartialLoss.Cause; got != want {
			t.Errorf("with the note %d: got the loss %q, want %q", noted, got, want)
		}
	}
}

func TestReadyWaitsOnlyForAFirstBackup(t *testing.T) {
	const done, writing = "aof_enabled:1\n", "aof_enabled:1\naof_rewrite_in_progress:1\n"
	tracker, in := new(backupTracker), backedUp(10)

	for _, step := range []struct {
		name, info string
		copies     int64
		ready      bool
	}{
		{"a new owner sees a routine rewrite", writing, 0, true},
		{"backup is not enabled yet", "", 0, false},
		{"the first file", writing, 0, false},
		{"it is finished", done, 0, true},
		{"a routine rewrite", writing, 0, true},
		{"a full copy between two rounds", writing, 1, false},
		{"its file is finished", done, 1, true},
		{"the disk is too small", done + "aof_rewrite_scheduled:1\naof_last_bgrewrite_status:err\n", 1, false},
	} {
		info, replica := parseInfo(step.info, nil), &in.Seen.Members[1].Info
		replica.backup, replica.Settings.AppendOnly = info.backup, info.Settings.AppendOnly
		in.Seen.Members[0].Info.backup.fullCopies = step.copies

		tracker.mark(&in.Cluster, &in.Seen)
		if got := MakePlan(*in).Report.Status; (got.Phase == wire.PhaseReady) != step.ready {
			t.Errorf("%s: got %s (%s), want ready: %v", step.name, got.Phase, got.Reason, step.ready)
		}
	}
}
