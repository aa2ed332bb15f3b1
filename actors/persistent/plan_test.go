package persistent

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

var now = time.Unix(100_000, 0)

// healthy returns the input for a healthy instance in generation 2.
func healthy() Input {
	in := Input{Now: now, Bound: true}
	in.Row = wire.PersistentInstance{ID: "disk", Generation: 2, Status: wire.StorageStatus{
		Phase: wire.PhaseReady, ObservedGeneration: 2, Owner: "n1", OwnerEpoch: 1,
		Engine: wire.EngineMariaDB, Version: "10", URL: "mysql://127.0.0.1:4000", Node: "n1", Ready: wire.StorageReplicas{TiDB: 1},
	}}
	in.Past = Past{Applied: 2, Tried: 2, Prepared: 2, AppliedAt: now.Add(-time.Hour), Pause: firstPause}
	in.Seen.Storage = deploy.Storage{
		Exists: true, Running: true, Host: "127.0.0.1", Port: 4000, Node: "n1",
		Engine: wire.EngineMariaDB, Version: "10", Wanted: wire.StorageReplicas{TiDB: 1}, Ready: wire.StorageReplicas{TiDB: 1},
	}
	return in
}

// fresh returns the input for a new instance that is not deployed yet.
func fresh() Input {
	in := healthy()
	in.Row.Generation = 1
	in.Row.Status = wire.StorageStatus{Phase: wire.PhaseCreating, Owner: "n1", OwnerEpoch: 1}
	in.Seen, in.Past = Observation{}, Past{}
	return in
}

func modified(in Input, change func(*Input)) Input {
	change(&in)
	return in
}

// text is a plan in one line: "steps | phase generation: reason".
func (p Plan) text() string {
	var steps []string
	for _, a := range p.Actions {
		steps = append(steps, a.String())
	}
	s := p.Report
	return fmt.Sprintf("%s | %s %d: %s", strings.Join(steps, ", "), s.Phase, s.ObservedGeneration, s.Reason)
}

func TestMakePlan(t *testing.T) {
	t.Parallel()
	refused := wire.Errorf(wire.CodeForbidden, "no")
	silent := wire.Errorf(wire.CodeUnavailable, "no answer")
	dead := func(in *Input) {
		in.Seen.Running, in.Seen.NeedsApply, in.Seen.Reason = false, true, "killed by signal 9"
	}
	for _, c := range []struct {
		name string
		in   Input
		want string
	}{
		{"all is well", healthy(), " | ready 2: "},
		{"nothing is there yet", fresh(), "deploy its servers | creating 0: it is being created"},
		{"its server starts", modified(fresh(), func(in *Input) {
			in.Past.Applied, in.Past.Tried = 1, 1
			in.Seen = healthy().Seen
			in.Seen.AskErr = silent
		}), " | creating 0: its server is running but does not answer yet: no answer"},
		{"it answers", modified(fresh(), func(in *Input) {
			in.Past.Applied, in.Past.Tried = 1, 1
			in.Seen = healthy().Seen
		}), "prepare its database | creating 0: its database is being prepared"},
		{"it is ready for the first time", modified(fresh(), func(in *Input) {
			in.Past = Past{Applied: 1, Tried: 1, Prepared: 1}
			in.Seen = healthy().Seen
		}), " | ready 1: "},
		{"what cannot be seen is not wrong", modified(healthy(), func(in *Input) {
			in.Seen = Observation{Err: errors.New("no access")}
			in.Past = Past{}
		}), " | degraded 2: its state could not be observed: no access"},
		{"a dead server is started", modified(healthy(), dead), "deploy its servers | degraded 2: killed by signal 9"},
		{"one that dies again and again, after a pause", modified(healthy(), func(in *Input) {
			dead(in)
			in.Past.AppliedAt, in.Past.Pause = now.Add(-7*time.Second), 8*time.Second
		}), " | degraded 2: killed by signal 9"},
		{"when that is over", modified(healthy(), func(in *Input) {
			dead(in)
			in.Past.AppliedAt, in.Past.Pause = now.Add(-8*time.Second), 8*time.Second
		}), "deploy its servers | degraded 2: killed by signal 9"},
		{"a silent server is left alone", modified(healthy(), func(in *Input) { in.Seen.AskErr = silent }),
			" | degraded 2: its server is running but does not answer yet: no answer"},
		{"an agent that started anew looks once", modified(healthy(), func(in *Input) { in.Past = Past{} }), "deploy its servers | ready 2: "},
		{"and prepares once", modified(healthy(), func(in *Input) { in.Past = Past{Applied: 2, Tried: 2} }), "prepare its database | ready 2: "},
		{"a change is brought about", modified(healthy(), func(in *Input) { in.Row.Generation = 3 }), "deploy its servers | ready 2: "},
		{"at once, whatever failed before", modified(healthy(), func(in *Input) {
			in.Row.Generation = 3
			in.Past.Failure, in.Past.AppliedAt, in.Past.Pause = "foo is unknown", now, longestPause
		}), "deploy its servers | degraded 2: foo is unknown"},
		{"a change that is refused is told", modified(healthy(), func(in *Input) {
			in.Row.Generation = 3
			in.Past.Failure, in.Past.Tried, in.Past.AppliedAt = "foo is unknown", 3, now
		}), " | degraded 2: foo is unknown"},
		{"a password that is refused is set", modified(healthy(), func(in *Input) { in.Seen.AskErr = refused }),
			"deploy its servers | degraded 2: its server refuses the password that FrameDB has: set the right one"},
		{"one that is new is not wrong", modified(healthy(), func(in *Input) { in.Row.Generation, in.Changing, in.Seen.AskErr = 3, true, refused }),
			"deploy its servers | degraded 2: its password is being changed"},
		{"a former password is taken for a while", modified(healthy(), func(in *Input) { in.Past.Overlap = now.Add(-passwordOverlap + 1) }), " | ready 2: "},
		{"and no longer", modified(healthy(), func(in *Input) { in.Past.Overlap = now.Add(-passwordOverlap) }), "deploy its servers | ready 2: "},
		{"but as long as the store has it", modified(healthy(), func(in *Input) { in.Past.Overlap, in.Changing = now.Add(-time.Hour), true }), " | ready 2: "},
		{"data that vanished is not replaced by none", modified(healthy(), func(in *Input) { in.Seen, in.Past = Observation{}, Past{} }),
			" | degraded 2: nothing is left of it on n1: restore its files from a backup, or remove and recreate it"},
		{"nor where it is on no node of ours", modified(healthy(), func(in *Input) { in.Seen, in.Past, in.Bound = Observation{}, Past{}, false }),
			" | degraded 2: nothing is left of it: it was deleted outside FrameDB, with its data; remove and recreate it, from a backup if there is one"},
		{"one that is removed is removed", modified(healthy(), func(in *Input) { in.Row.Status.Phase = wire.PhaseRemoving }), "remove it | removing 2: "},
		{"also when it cannot be seen", modified(healthy(), func(in *Input) {
			in.Row.Status.Phase = wire.PhaseRemoving
			in.Seen.Err = errors.New("no")
		}), "remove it | removing 2: "},
		{"a backup is due", modified(healthy(), func(in *Input) { in.Backup.Due = true }), "back it up | ready 2: "},
		{"one runs", modified(healthy(), func(in *Input) { in.Backup = BackupState{Due: true, Running: true} }), " | ready 2: "},
		{"one failed just now", modified(healthy(), func(in *Input) {
			in.Backup.Due = true
			in.Past.BackupFailedAt = now.Add(-backupPause + 1)
		}), " | ready 2: "},
		{"one failed a while ago", modified(healthy(), func(in *Input) {
			in.Backup.Due = true
			in.Past.BackupFailedAt = now.Add(-backupPause)
		}), "back it up | ready 2: "},
		{"nothing is backed up that is not ready", modified(healthy(), func(in *Input) { dead(in); in.Backup.Due = true }), "deploy its servers | degraded 2: killed by signal 9"},
	} {
		if got := MakePlan(c.in).text(); got != c.want {
			t.Errorf("%s:\n got %q\nwant %q", c.name, got, c.want)
		}
	}
}

// The report contains the observed values and keeps the others.
func TestReportUpdatesOnlyObservedValues(t *testing.T) {
	t.Parallel()
	got := MakePlan(modified(healthy(), func(in *Input) {
		in.Seen.Host, in.Seen.Port, in.Seen.Socket, in.Seen.Engine, in.Seen.Version = "::1", 4001, "/s", wire.EngineTiDB, "8"
	})).Report
	if got.URL != "mysql://[::1]:4001" || got.Socket != "/s" || got.Engine != wire.EngineTiDB || got.Version != "8" || got.Ready.TiDB != 1 {
		t.Errorf("it is %+v", got)
	}
	got = MakePlan(modified(healthy(), func(in *Input) {
		in.Seen.AskErr, in.Seen.Engine, in.Seen.Version = wire.ErrUnavailable, "", ""
	})).Report
	if got.URL != "mysql://127.0.0.1:4000" || got.Engine != wire.EngineMariaDB || got.Ready.TiDB != 0 {
		t.Errorf("silent it is %+v", got)
	}
}

// A reserved port is not reported before the server listens on it.
func TestURLIsNotReportedBeforeServerListens(t *testing.T) {
	t.Parallel()
	got := MakePlan(modified(fresh(), func(in *Input) {
		in.Seen.Storage = deploy.Storage{Exists: true, Host: "127.0.0.1", Port: 4000, NeedsApply: true}
	})).Report
	if got.URL != "" {
		t.Errorf("it has the URL %s", got.URL)
	}
}

func TestBackupsAreReported(t *testing.T) {
	t.Parallel()
	at := time.Unix(5000, 0)
	planned := func(in *Input) { in.Row.Backup = &wire.BackupPlan{Schedule: "@daily", Target: "s3"} }
	for _, c := range []struct {
		name            string
		in              Input
		backup, message string
	}{
		{"none is planned", modified(healthy(), func(in *Input) { in.Row.Status.BackupReason = "old" }), "", ""},
		{"the plan is wrong", modified(healthy(), func(in *Input) {
			planned(in)
			in.Backup.Err = wire.Errorf(wire.CodeInvalidArgument, "no such target")
		}), "", "no such target"},
		{"one ended well", modified(healthy(), func(in *Input) {
			planned(in)
			in.Row.Status.BackupReason = "old"
			in.Backup.Ended = &backupResult{name: "b1", at: at}
		}), "b1", ""},
		{"one failed", modified(healthy(), func(in *Input) {
			planned(in)
			in.Row.Status.LastBackup = "b0"
			in.Backup.Ended = &backupResult{at: at, err: errors.New("disk full")}
		}), "b0", "the backup that began at 1970-01-01T01:23:20Z failed: disk full"},
		{"one was made and the others could not be deleted", modified(healthy(), func(in *Input) {
			planned(in)
			in.Row.Status.LastBackup = "b0"
			in.Backup.Ended = &backupResult{name: "b1", at: at, err: errors.New("b1 was made, but b0 stays")}
		}), "b1", "b1 was made, but b0 stays"},
		{"nothing is new", modified(healthy(), func(in *Input) { planned(in); in.Row.Status.LastBackup = "b0" }), "b0", ""},
	} {
		got := MakePlan(c.in).Report
		if got.LastBackup != c.backup || got.BackupReason != c.message {
			t.Errorf("%s: %q, %q", c.name, got.LastBackup, got.BackupReason)
		}
	}
}

func TestRetriesBackOff(t *testing.T) {
	t.Parallel()
	var p Past
	at := now
	for i, want := range []time.Duration{1, 2, 4, 8, 16, 32, 60, 60} {
		p = p.withAttempt(at, 1)
		if p.Pause != want*time.Second || p.AppliedAt != at {
			t.Errorf("after try %d it rests for %v, want %v", i+1, p.Pause, want*time.Second)
		}
		at = at.Add(p.Pause)
	}
	if p.withAttempt(at, 2).Pause != firstPause {
		t.Error("a new generation waits for the failures of another")
	}
	if p.withAttempt(at.Add(stableAfter+1), 1).Pause != firstPause {
		t.Error("a long time without a failure counts for nothing")
	}
}
