package storage

import (
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

// repairAPI serves a bucket with a link. Each rebuild ends at once with report.
func repairAPI(t *testing.T, state wire.StorageStatus, report wire.BucketRebuild) *clitest.API {
	ready := wire.PersistentInstance{ID: "corpus", Status: wire.StorageStatus{Phase: wire.PhaseReady}, Links: []wire.Link{{}}}
	ready.Bodies = &wire.Bodies{Node: "node1"}
	now := ready
	now.Status = state
	report.Salvage.Finished = time.Now()

	api := newFakeAPI(t)
	api.Answer("GET /v1/storage/corpus", now)
	api.Answer("GET /v1/findings", []wire.Finding{})
	api.Answer("POST /v1/buckets/corpus/adopt", wire.AdoptedBucket{Bucket: wire.Bucket{PersistentInstance: ready}, LastRebuild: &report})
	api.Answer("GET /v1/framedbs/corpus/backups", []wire.Backup{{Name: "old"}})
	api.Answer("POST /v1/framedbs/corpus/backups/old/restore", wire.BackupLine[wire.RestoreReport]{Result: &wire.RestoreReport{}})
	return api
}

func TestRepairRebuildsOnlyOnAdvice(t *testing.T) {
	t.Parallel()
	damaged := wire.StorageStatus{Phase: wire.PhaseDegraded, Reason: "run " + findings.RepairCommand("corpus")}

	for name, c := range map[string]struct {
		state    wire.StorageStatus
		code     int
		says     string
		rebuilds bool
	}{
		"advised":            {damaged, 0, "nothing is gone", true},
		"with another fault": {wire.StorageStatus{Phase: wire.PhaseDegraded, Reason: "its disk is full"}, command.ExitConflict, "its disk is full", false},
		"during a rebuild":   {wire.StorageStatus{Phase: wire.PhaseCreating, Adoption: wire.AdoptionRebuilding}, 0, "nothing is gone", true},
		"after a recent one": {wire.StorageStatus{Phase: wire.PhaseReady}, 0, "resumes the repair of", false},
	} {
		api := repairAPI(t, c.state, wire.BucketRebuild{Salvage: &wire.BucketSalvage{}})
		if c.state.Reason == damaged.Reason {
			api.Answer("GET /v1/findings", []wire.Finding{{Storage: "corpus", Command: findings.RepairCommand("corpus")}})
		}

		got := clitest.Fixture{API: api}.Run(t, "bucket", "repair", "corpus")
		if got.Code != c.code || !strings.Contains(got.Stdout+got.Stderr, c.says) {
			t.Errorf("%s: got %+v, want the code %d and %q", name, got, c.code, c.says)
		}

		calls := strings.Join(api.CallsWith("POST"), "\n")
		if scans := c.code == 0; strings.Contains(calls, `"rebuild":true`) != c.rebuilds || strings.Contains(calls, "/scan") != scans {
			t.Errorf("%s: got the calls\n%s\nwant a rebuild: %v, and a scan: %v", name, calls, c.rebuilds, scans)
		}
	}
}

func TestRepairFailsIfObjectsMayBeMissing(t *testing.T) {
	t.Parallel()
	for name, report := range map[string]wire.BucketRebuild{
		"unknown keys":    {Salvage: &wire.BucketSalvage{Incomplete: "both tables are damaged"}},
		"too many losses": {Salvage: &wire.BucketSalvage{Lost: maxNamedKeys + 1}},
		"a file left out": {Salvage: &wire.BucketSalvage{}, LeftOut: 1},
	} {
		api := repairAPI(t, wire.StorageStatus{Phase: wire.PhaseReady}, report)
		got := clitest.Fixture{API: api}.Run(t, "bucket", "repair", "corpus", "--target", "s3")
		if got.Code != command.ExitFailed || !strings.Contains(got.Stderr, "may lack objects") || strings.Contains(got.Stdout, "nothing is gone") {
			t.Errorf("%s: got %+v, want a failure that says that objects may be missing", name, got)
		}
	}
}

func TestRepairRestoresTheNewestBackupFromBeforeTheRebuild(t *testing.T) {
	t.Parallel()
	api := repairAPI(t, wire.StorageStatus{Phase: wire.PhaseReady}, wire.BucketRebuild{Salvage: &wire.BucketSalvage{Incomplete: "damaged"}})

	now := time.Now()
	api.Answer("GET /v1/framedbs/corpus/backups", []wire.Backup{
		{Name: "old", Created: now.Add(-2 * time.Hour)}, {Name: "new", Created: now.Add(-time.Hour)}, {Name: "later", Created: now.Add(time.Hour)},
		{Name: "of-another", Created: now.Add(-time.Minute), Identity: "0123456789abcdef", Foreign: true},
	})
	api.Answer("POST /v1/framedbs/corpus/backups/new/restore", wire.BackupLine[wire.RestoreReport]{Result: &wire.RestoreReport{}})
	clitest.Fixture{API: api}.Run(t, "bucket", "repair", "corpus", "--target", "s3")

	calls := strings.Join(api.CallsWith("POST"), "\n")
	if strings.Count(calls, "/restore") != 1 || !strings.Contains(calls, "/backups/new/restore") {
		t.Errorf("got the calls\n%s\nwant only the backup new restored", calls)
	}
}

func TestRebuildAsksOnlyForAHealthyBucket(t *testing.T) {
	t.Parallel()
	for phase, wantsQuestion := range map[wire.Phase]bool{wire.PhaseReady: true, wire.PhaseDegraded: false} {
		api := repairAPI(t, wire.StorageStatus{Phase: phase}, wire.BucketRebuild{Salvage: &wire.BucketSalvage{}})
		got := clitest.Fixture{API: api, Terminal: true, Stdin: "n\n"}.Run(t, "bucket", "adopt", "corpus", "--rebuild")

		asks, rebuilds := strings.Contains(got.Stderr, "Rebuild it?"), len(api.CallsWith("POST")) > 0
		if asks != wantsQuestion || rebuilds == wantsQuestion {
			t.Errorf("%s: got %+v and a rebuild: %v, want a question: %v, and otherwise a rebuild", phase, got, rebuilds, wantsQuestion)
		}
	}
}

func TestRepairFollowsOnlyAFindingOfItsBucket(t *testing.T) {
	t.Parallel()
	for id, want := range map[wire.FrameDBID]int{"corpus": command.ExitOK, "corpus-2": command.ExitConflict} {
		state := wire.StorageStatus{Phase: wire.PhaseDegraded, Reason: "its server has exited"}
		api := repairAPI(t, state, wire.BucketRebuild{Salvage: &wire.BucketSalvage{}})
		api.Answer("GET /v1/findings", []wire.Finding{{Storage: id, Notice: true, Command: findings.RepairCommand(id)}})

		if got := (clitest.Fixture{API: api}).Run(t, "bucket", "repair", "corpus"); got.Code != want {
			t.Errorf("with a finding of %s: got %+v, want the code %d", id, got, want)
		}
	}
}
