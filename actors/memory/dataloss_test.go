package memory

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
)

func TestMasterDataLossIsDetected(t *testing.T) {
	now := time.Now()
	seen := lossDetector{master: Info{Origin: Origin{RunID: "a", ReplID: "1"}}, holders: []string{"a", "b"}}
	rebooted := lossDetector{downSince: now.Add(-time.Second)}
	for _, c := range []struct {
		name   string
		before lossDetector
		master Origin
		lost   bool
	}{
		{"the same process with a new backlog", seen, Origin{RunID: "a", ReplID: "2"}, false},
		{"a known replica after two failovers", seen, Origin{RunID: "b", ReplID: "3", FormerReplID: "2"}, false},
		{"a new replica that was promoted", seen, Origin{RunID: "c", ReplID: "2", FormerReplID: "1"}, false},
		{"a new process", seen, Origin{RunID: "c", ReplID: "2"}, true},
		{"only the agent restarted", lossDetector{}, Origin{RunID: "a"}, false},
		{"the node restarted", rebooted, Origin{RunID: "c"}, true},
		{"the members only seemed to be down", rebooted, Origin{RunID: "a", Uptime: time.Hour}, false},
	} {
		if _, lost := c.before.lostBy(c.master, now); lost != c.lost {
			t.Errorf("%s: lost is %v", c.name, lost)
		}
	}
}

func TestDataLossIsNotReportedForAMemberThatASplitHid(t *testing.T) {
	for uptime, want := range map[time.Duration]bool{time.Hour: false, time.Minute + time.Second: true} {
		var d lossDetector
		in := healthy(3)
		in.Cluster.Status.Phase, in.Seen.At = wire.PhaseReady, time.Now()
		in.Seen.Members[0].Info.Origin = Origin{RunID: "a", ReplID: "1"}
		in.Seen.Members[1].InfoErr = errUnobserved
		d.observe(&in.Cluster, &in.Seen)

		// Two failovers later, its history no longer names the first master.
		promote(in, 1)
		in.Seen.At = in.Seen.At.Add(time.Minute)
		in.Seen.Members[1].InfoErr = nil
		in.Seen.Members[1].Info.Origin = Origin{RunID: "b", ReplID: "3", FormerReplID: "2", Uptime: uptime}
		if got := d.observe(&in.Cluster, &in.Seen); got != want {
			t.Errorf("got the loss %v for a master that has run for %v, want %v", got, uptime, want)
		}
	}
}

func TestDataLossIsNotReportedForAMasterThatRestartsWithItsStamp(t *testing.T) {
	for stamp, want := range map[uint64]bool{10: false, 0: true} {
		var d lossDetector
		in := backedUp(10)
		master := &in.Seen.Members[0]
		master.Info.Origin = Origin{RunID: "a", ReplID: "1"}
		d.observe(&in.Cluster, &in.Seen)

		master.Info.Origin, master.stamp.Number = Origin{RunID: "b", ReplID: "2"}, stamp
		if got := d.observe(&in.Cluster, &in.Seen); got != want {
			t.Errorf("with stamp %d: got a loss: %v, want %v", stamp, got, want)
		}
	}
}

func TestDataLossIsNotReportedWhileTheMastersStampIsUnknown(t *testing.T) {
	var d lossDetector
	in := backedUp(10)
	master := &in.Seen.Members[0]
	master.Info.Origin = Origin{RunID: "a", ReplID: "1"}
	d.observe(&in.Cluster, &in.Seen)

	// Redis refuses to read the stamp while it loads its backup.
	master.Info.Origin, master.stamp.Number, master.stampErr = Origin{RunID: "b", ReplID: "2"}, 0, errUnobserved
	if d.observe(&in.Cluster, &in.Seen) {
		t.Error("got a loss, want none before the stamp is read")
	}

	master.stampErr = nil
	if !d.observe(&in.Cluster, &in.Seen) {
		t.Error("got no loss, want one for a master without a stamp")
	}
}
